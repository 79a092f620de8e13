#include "proxy/mongo/server/write_lock.h"

#include <algorithm>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "common/base/random.h"
#include "common/limits/feature_level.h"
#include "common/limits/request_settings.h"
#include "document/pipeline_target.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/catalog/collection_kinds.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/host.h"
#include "proxy/mongo/monitoring/activity.h"
#include "proxy/statement.h"
#include "proxy/transaction/step_owner.h"

namespace terrane::mongo {
namespace {

using WriteLocks = std::vector<std::string>;

std::string WaitingWord(std::string_view lock) {
  return StrCat(kWaitingLockPrefix, lock);
}

bool IsConfirmed(const WriteLocks& locks, const std::string& word) {
  return !word.starts_with(kWaitingLockPrefix) && std::ranges::count(locks, WaitingWord(word)) == 0;
}

// A lock can have two words.
int64_t CountLocks(const WriteLocks& locks) {
  return std::ranges::count_if(locks, [&locks](const std::string& word) {
    return word.starts_with(kWaitingLockPrefix) || IsConfirmed(locks, word);
  });
}

void EraseLock(std::string_view word, WriteLocks* locks) {
  const std::string lock(word.substr(word.starts_with(kWaitingLockPrefix) ? kWaitingLockPrefix.size() : 0));
  std::erase(*locks, lock);
  std::erase(*locks, WaitingWord(lock));
}

Task ReadWriteLocks(Command& command, std::string* setting) {
  v1::ListSettingsRequest request;
  v1::ListSettingsResponse response;
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdminAsProxy(command, request, &response));
  *setting = (*response.mutable_settings())[kWriteLocksSetting];
  co_return absl::OkStatus();
}

// `change` runs again if another command was faster.
Task ChangeWriteLocks(Command& command, const std::function<absl::Status(WriteLocks&)>& change, int64_t* count) {
  v1::SetSettingRequest request;
  v1::SetSettingResponse response;
  request.set_name(kWriteLocksSetting);
  while (true) {
    TERRANE_CO_RETURN_IF_ERROR(co_await ReadWriteLocks(command, request.mutable_expected()));
    WriteLocks locks = absl::StrSplit(request.expected(), ' ', absl::SkipEmpty());
    TERRANE_CO_RETURN_IF_ERROR(change(locks));
    *count = CountLocks(locks);
    request.set_value(absl::StrJoin(locks, " "));
    request.set_change_id(NewUniqueBytes());
    const absl::Status status = co_await CallAdminAsProxy(command, request, &response);
    if (!absl::IsAborted(status)) co_return status;
  }
}

bool IsRunningWrite(const std::string& operation) {
  Arguments fields("currentOp", operation);
  if (!fields.Any("request")) return false;
  const std::string_view sent = fields.Document("command");
  const std::string_view name = FirstField(sent).name;
  const std::string_view stages = Arguments(name, sent).Array("pipeline");
  return fields.Flag("writes") || name == "commitTransaction" || name == "Commit" ||
         (!stages.empty() && document::WritingStage(stages));
}

// The question reaches each proxy after the lock. So one that answers begins no further write.
Task AwaitRunningWrites(Command& command, MonotonicTime limit, bool at_all_proxies) {
  while (true) {
    Documents running;
    TERRANE_CO_RETURN_IF_ERROR(co_await ListActivity(command, &running, at_all_proxies));
    if (std::ranges::none_of(running, IsRunningWrite)) co_return absl::OkStatus();
    const absl::Status paused = co_await command.PauseBeforeAskingAgain();
    if (!paused.ok() || Clock::System()->Now() >= limit)
      co_return Error(Code::kExceededTimeLimit, "fsync has not locked, because writes still run; see currentOp");
  }
}

Task LetFilesRest(Command& command, MonotonicTime limit) {
  if (!command.shared.let_files_rest) co_return FailedPrecondition("shards still compact their files");
  const std::function<absl::Status()> rest = [&] { return command.shared.let_files_rest(limit); };
  co_return co_await command.OnWorker(rest);
}

// A proxy that is cut off from the metadata service has not heard of the lock. So it holds only when it is in the log of each
// shard, which the heartbeats of the shards bring about and confirm.
Task AwaitShardsLock(Command& command, std::string lock, MonotonicTime limit) {
  const auto takes_writes = [&lock](const v1::Shard& shard) {
    return shard.statistics().chunks() > 0 && std::ranges::count(shard.statistics().fsync_locks(), lock) == 0;
  };
  v1::StatusRequest request;
  while (true) {
    v1::StatusResponse cluster;
    TERRANE_CO_RETURN_IF_ERROR(co_await CallAdminAsProxy(command, request, &cluster));
    const auto open = std::ranges::find_if(cluster.shards(), takes_writes);
    if (open == cluster.shards().end()) co_return absl::OkStatus();
    std::string locks;
    TERRANE_CO_RETURN_IF_ERROR(co_await ReadWriteLocks(command, &locks));
    if (locks.find(lock) == std::string::npos) co_return absl::OkStatus();  // another client has lifted it already
    const absl::Status paused = co_await command.PauseBeforeAskingAgain();
    if (!paused.ok() || Clock::System()->Now() >= limit) {
      co_return Error(Code::kExceededTimeLimit, "fsync has not locked, because shard ", open->name(),
                      " has not confirmed the lock; see `terrane status`");
    }
  }
}

void AnswerLock(Command& command, std::string_view warning, int64_t count) {
  command.reply.Append("info", StrCat("now locked against writes, use db.fsyncUnlock() to unlock", warning));
  command.reply.Append("lockCount", count);
}

Task LockCluster(Command& command, MonotonicTime limit) {
  TERRANE_CO_RETURN_IF_ERROR(NeedsVersion02(command, "the lock of fsync"));
  // Until the lock is confirmed, it ends with this step. So a proxy that dies leaves none (docs/internals/steps.md).
  const std::shared_ptr<proxy::StepOwner> step = proxy::StepOwner::New(&command.shared.proxy.documents->environment());
  const bool shards_obey = step != nullptr;
  if (shards_obey) {
    v1::CatalogStep record;
    record.set_what("fsyncLock");
    TERRANE_CO_RETURN_IF_ERROR(co_await CallbackOnLoop([&](const frames::Done& done) { step->Begin(record, done); }));
  }
  const std::string own = shards_obey ? StrCat(step->id()) : NewUniqueId();
  const std::string waiting = shards_obey ? WaitingWord(own) : own;
  int64_t count = 0;
  const std::function<absl::Status(WriteLocks&)> add = [&](WriteLocks& locks) {
    locks.push_back(waiting);
    return absl::OkStatus();
  };
  const std::function<absl::Status(WriteLocks&)> give_to_shards = [&](WriteLocks& locks) {
    if (std::ranges::count(locks, waiting) > 0) locks.push_back(own);
    return absl::OkStatus();
  };
  const std::function<absl::Status(WriteLocks&)> confirm = [&](WriteLocks& locks) {
    if (std::erase(locks, waiting) > 0) return absl::OkStatus();
    return Aborted(
        "fsync has not locked, because another client has lifted the lock, or this proxy was silent for too long");
  };
  const std::function<absl::Status(WriteLocks&)> take_back = [&](WriteLocks& locks) {
    EraseLock(own, &locks);
    return absl::OkStatus();
  };
  absl::Status status = co_await ChangeWriteLocks(command, add, &count);
  const int64_t own_number = count;
  if (status.ok()) status = co_await RefreshRoutes(command);
  if (status.ok()) status = co_await AwaitRunningWrites(command, limit, /*at_all_proxies=*/true);
  if (status.ok() && shards_obey) status = co_await ChangeWriteLocks(command, give_to_shards, &count);
  if (status.ok() && shards_obey) status = co_await AwaitShardsLock(command, own, limit);
  if (status.ok() && shards_obey) status = co_await ChangeWriteLocks(command, confirm, &count);
  if (shards_obey) {
    const absl::Status ended = co_await CallbackOnLoop([&](const frames::Done& done) { step->Undo(done); });
    ended.IgnoreError();  // then its lease ends it
  }
  if (!status.ok()) {
    const absl::Status lifted = co_await ChangeWriteLocks(command, take_back, &count);
    co_return lifted.ok() ? status : Annotate(status, "writes may stay locked until db.fsyncUnlock()");
  }
  // The lock is good for mongodump in any case.
  const absl::Status rests = co_await LetFilesRest(command, limit);
  AnswerLock(command,
             rests.ok()
                 ? ""
                 : StrCat(". Do not copy the files, because ", MessageOf(rests), "; use mongodump or `terrane backup`"),
             own_number);
  co_return absl::OkStatus();
}

// Returns how many are left; nullopt if there was none.
std::optional<int64_t> LiftLockOfMember(Host& host) {
  int64_t locks = host.locks();
  while (locks > 0 && !host.locks().compare_exchange_weak(locks, locks - 1)) {
  }
  return locks > 0 ? std::optional(locks - 1) : std::nullopt;
}

Task LockMember(Command& command, Host& host, MonotonicTime limit) {
  const int64_t count = ++host.locks();
  absl::Status status = co_await AwaitRunningWrites(command, limit, /*at_all_proxies=*/false);
  if (status.ok()) status = co_await LetFilesRest(command, limit);
  if (absl::IsDeadlineExceeded(status) && Clock::System()->Now() >= limit)
    status = Error(Code::kExceededTimeLimit, "fsync has not locked, because ", MessageOf(status));
  status.ok() ? AnswerLock(command, "", count) : void(LiftLockOfMember(host));
  co_return status;
}

}  // namespace

bool WritesAreLocked(const Shared& shared) {
  return WritesAreLocked(shared, shared.proxy.routes->Get()->request_settings());
}

bool WritesAreLocked(const Shared& shared, const v1::RequestSettings& settings) {
  return !settings.write_locks().empty() || (shared.host != nullptr && shared.host->locks() > 0);
}

Task AwaitUnlock(Command& command) {
  command.only_reads = command.request.wants_answer;
  while (WritesAreLocked(command.shared)) {
    const absl::Status paused = co_await command.PauseBeforeAskingAgain();
    if (!paused.ok())
      co_return absl::Status(paused.code(), command.shared.host != nullptr ? kMemberIsLocked : kWritesAreLocked);
  }
  command.only_reads = false;
  co_return absl::OkStatus();
}

Task Fsync(Command& command) {
  constexpr int64_t kUsualPatienceMs = 90'000;
  Arguments& arguments = command.arguments;
  const bool locks = arguments.Flag("lock");
  const std::chrono::milliseconds patience(
      std::min<int64_t>(arguments.Count("fsyncLockAcquisitionTimeoutMillis").value_or(kUsualPatienceMs), INT32_MAX));
  arguments.Ignore({"async"});
  TERRANE_CO_RETURN_IF_ERROR(arguments.Finish());
  Host* const host = command.shared.host;
  if (locks && host != nullptr) co_return co_await LockMember(command, *host, command.began + patience);
  if (locks) co_return co_await LockCluster(command, command.began + patience);
  // Each acknowledged write is on disk already. MongoDB too always names one file.
  command.reply.Append("numFiles", 1);
  co_return absl::OkStatus();
}

Task FsyncUnlock(Command& command) {
  const std::function<absl::Status(WriteLocks&)> lift = [](WriteLocks& locks) {
    if (locks.empty()) return Error(Code::kIllegalOperation, "fsyncUnlock called when not locked");
    // The others belong to clients that still wait.
    const auto confirmed = std::ranges::find_if(locks, [&locks](const auto& word) { return IsConfirmed(locks, word); });
    EraseLock(confirmed != locks.end() ? *confirmed : locks.front(), &locks);
    return absl::OkStatus();
  };
  Host* const host = command.shared.host;
  const std::function<absl::Status()> await_end = [host] {
    host->AwaitEndOfRest();
    return absl::OkStatus();
  };
  const std::optional<int64_t> of_member = host != nullptr ? LiftLockOfMember(*host) : std::nullopt;
  int64_t count = of_member.value_or(0);
  if (of_member) {
    const absl::Status ended = co_await command.OnWorker(await_end);
    ended.IgnoreError();  // the lock is lifted, and the rest ends by itself
  } else {
    TERRANE_CO_RETURN_IF_ERROR(co_await ChangeWriteLocks(command, lift, &count));
  }
  command.reply.Append("info", "fsyncUnlock completed").Append("lockCount", count);
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
