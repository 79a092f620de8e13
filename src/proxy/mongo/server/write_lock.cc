#include "proxy/mongo/server/write_lock.h"

#include <algorithm>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "common/base/random.h"
#include "common/limits/request_settings.h"
#include "document/pipeline_target.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/catalog/collection_kinds.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/host.h"
#include "proxy/mongo/monitoring/activity.h"

namespace terrane::mongo {
namespace {

using WriteLocks = std::vector<std::string>;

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
    *count = std::ssize(locks);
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
Task AwaitRunningWrites(Command& command, MonotonicTime limit) {
  TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
  while (true) {
    Documents running;
    TERRANE_CO_RETURN_IF_ERROR(co_await ListActivity(command, &running));
    if (std::ranges::none_of(running, IsRunningWrite)) co_return absl::OkStatus();
    const absl::Status paused = co_await command.PauseBeforeAskingAgain();
    if (!paused.ok() || Clock::System()->Now() >= limit)
      co_return Error(Code::kExceededTimeLimit, "fsync has not locked, because writes still run; see currentOp");
  }
}

Task LockWrites(Command& command, MonotonicTime limit) {
  TERRANE_CO_RETURN_IF_ERROR(NeedsVersion02(command, "the lock of fsync"));
  const std::string own = NewUniqueId();
  int64_t count = 0;
  const std::function<absl::Status(WriteLocks&)> add = [&](WriteLocks& locks) {
    locks.push_back(own);
    return absl::OkStatus();
  };
  const std::function<absl::Status(WriteLocks&)> take_back = [&](WriteLocks& locks) {
    std::erase(locks, own);
    return absl::OkStatus();
  };
  absl::Status status = co_await ChangeWriteLocks(command, add, &count);
  if (status.ok()) status = co_await AwaitRunningWrites(command, limit);
  Host* const host = command.shared.host;
  const std::function<absl::Status()> rest = [&] {
    const absl::Status rests = host->LetFilesRest(limit);
    return absl::IsDeadlineExceeded(rests) ? WithCode(rests, Code::kExceededTimeLimit) : rests;
  };
  if (status.ok() && host != nullptr) status = co_await command.OnWorker(rest);
  if (!status.ok()) {
    const absl::Status lifted = co_await ChangeWriteLocks(command, take_back, &count);
    co_return lifted.ok() ? status : Annotate(status, "writes may stay locked until db.fsyncUnlock()");
  }
  constexpr char kOfCluster[] =
      ". Shards still compact their files, so do not copy them; use mongodump or `terrane backup`";
  command.reply.Append(
      "info", StrCat("now locked against writes, use db.fsyncUnlock() to unlock", host != nullptr ? "" : kOfCluster));
  command.reply.Append("lockCount", count);
  co_return status;
}

}  // namespace

bool WritesAreLocked(const Shared& shared) {
  return !shared.proxy.routes->Get()->request_settings().write_locks().empty();
}

Task AwaitUnlock(Command& command) {
  command.only_reads = command.request.wants_answer;
  while (WritesAreLocked(command.shared)) {
    const absl::Status paused = co_await command.PauseBeforeAskingAgain();
    if (!paused.ok()) co_return absl::Status(paused.code(), kWritesAreLocked);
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
  if (locks) co_return co_await LockWrites(command, command.began + patience);
  // Each acknowledged write is on disk already. MongoDB too always names one file.
  command.reply.Append("numFiles", 1);
  co_return absl::OkStatus();
}

Task FsyncUnlock(Command& command) {
  const std::function<absl::Status(WriteLocks&)> lift = [](WriteLocks& locks) {
    if (locks.empty()) return Error(Code::kIllegalOperation, "fsyncUnlock called when not locked");
    locks.erase(locks.begin());
    return absl::OkStatus();
  };
  int64_t count = 0;
  TERRANE_CO_RETURN_IF_ERROR(co_await ChangeWriteLocks(command, lift, &count));
  command.reply.Append("info", "fsyncUnlock completed").Append("lockCount", count);
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
