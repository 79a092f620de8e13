#include "shard/write/write_operation.h"

#include <algorithm>
#include <mutex>

#include "common/base/status.h"
#include "common/limits/feature_level.h"
#include "net/frames/loop.h"
#include "net/rpc/status.h"
#include "net/rpc/transaction_errors.h"
#include "shard/state/write_gate.h"
#include "shard/transaction/transaction_path.h"
#include "shard/transaction/transaction_statement.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
using replication::ProposeResult;

absl::Status WriteOperation::Admit(size_t bytes) {
  TERRANE_RETURN_IF_ERROR(call_.Check(*core_.clock));
  TERRANE_RETURN_IF_ERROR(core_.proposer->ServingTerm().status());
  TERRANE_RETURN_IF_ERROR(CheckOwned());
  if (const std::shared_ptr<const IndexesOfCopy> schema = core_.applier->IndexesOf(copy())) {
    if (schema->options.has_view_on())
      return rpc::WithReason(FailedPrecondition("this is a view, so it cannot be written to"),
                             v1::ErrorDetail::IS_A_VIEW);
    if (schema->options.has_capped_bytes() && call_.statement != nullptr)
      return rpc::WithReason(FailedPrecondition("a transaction cannot write to a capped collection"),
                             v1::ErrorDetail::NOT_IN_TRANSACTION);
  }
  return CheckSpace(bytes);
}

absl::Status WriteOperation::CheckSpace(size_t bytes) const {
  if (bytes == 0) return absl::OkStatus();
  if (const absl::Status voters = core_.proposer->CheckSpaceOfVoters(); !voters.ok())
    return rpc::WithReason(voters, v1::ErrorDetail::DISK_RESERVE);
  absl::Status status = core_.store->CheckSpace(bytes);
  if (status.ok()) return status;
  if (core_.hand_on_for_space && core_.hand_on_for_space(bytes)) return rpc::NotLeader("");
  return rpc::WithReason(status, v1::ErrorDetail::DISK_RESERVE);
}

absl::Status WriteOperation::CheckOpen() const {
  return CheckWriteGate(core_.applier->IndexesOf(copy()).get(), route_.writer());
}

absl::StatusOr<WriteOperation::Ground> WriteOperation::Stand() {
  TERRANE_RETURN_IF_ERROR(call_.Check(*core_.clock));
  TERRANE_ASSIGN_OR_RETURN(const Term term, core_.proposer->ServingTerm());
  if (const Locks& locks = core_.applier->locks(); locks.Any() && WaitsForLocks()) {
    blocker_ = locks.Find([this](const Prepared& prepared) {
      return std::ranges::any_of(hold_.names(), [&prepared](LatchName name) { return prepared.Locks(name); });
    });
    if (blocker_ != nullptr) return rpc::DocumentLocked();
  }
  auto view = core_.store->View(copy(), call_.reach());
  // Part of the copy may have been removed since Admit. Then this error names the new owner.
  TERRANE_RETURN_IF_ERROR(CheckOwned());
  if (!view.ok()) return Unavailable("the copy is being removed");
  unconfirmed_ = term;
  if (call_.statement != nullptr) {
    TERRANE_ASSIGN_OR_RETURN(*view, call_.statement->Overlay(*view, copy()));
  }
  return Ground{term, *std::move(view)};
}

v1::ShardEntry WriteOperation::NewEntry() const {
  v1::ShardEntry entry;
  v1::WriteEntry* write = entry.mutable_write();
  write->set_collection_id(route_.collection_id());
  write->set_copy_id(route_.copy_id());
  write->set_token(route_.token());
  write->set_writer(route_.writer());
  if (route_.name_revision() != 0 && core_.proposer->Knows(kVersion03Level))
    write->set_name_revision(route_.name_revision());
  return entry;
}

absl::StatusOr<std::shared_ptr<const storage::ReadView>> WriteOperation::ViewOf(CopyId other) const {
  TERRANE_ASSIGN_OR_RETURN(auto view, core_.store->View(other, call_.reach()));
  if (call_.statement == nullptr) return view;
  return call_.statement->Overlay(std::move(view), other);
}

void WriteOperation::Propose(Term term, std::vector<v1::ShardEntry> entries,
                             std::function<void(std::vector<ProposeResult>)> then,
                             std::optional<v1::Durability> durable) {
  if (call_.statement != nullptr) return then(call_.statement->Collect(std::move(entries)));
  // The answer must go to that loop anyway, and the threads of the log serve the whole shard.
  if (frames::Loop* const loop = frames::Loop::Current()) {
    then = [loop, &on_loops = *core_.writes_on_loops,
            then = std::move(then)](std::vector<ProposeResult> results) mutable {
      on_loops.Begin();
      loop->Post([&on_loops, then = std::move(then), results = std::move(results)]() mutable {
        std::exchange(then, nullptr)(std::move(results));
        on_loops.End();
      });
    };
  }
  struct Answers {
    std::mutex mutex;  // the log may tell about one entry while it answers an earlier one
    std::vector<ProposeResult> results;
    size_t missing = 0;
    size_t early_missing = 0;  // entries that may not be durable yet
    std::optional<uint64_t> early;
    Latches::Hold hold;
    std::function<void(std::vector<ProposeResult>)> then;
  };
  const auto answers = std::make_shared<Answers>();
  answers->results.resize(entries.size());
  answers->missing = answers->early_missing = entries.size();
  answers->hold = std::move(hold_);
  answers->then = std::move(then);
  for (size_t i = 0; i < entries.size(); ++i) {
    auto done = [self = shared_from_this(), answers, i](ProposeResult result) {
      std::unique_lock lock(answers->mutex);
      if (answers->early) {
        if (--answers->missing > 0) return;
        lock.unlock();
        answers->hold.Release();
        return self->core_.early_writes->End(*answers->early);
      }
      if (result.outcome == replication::ProposeOutcome::kApplied) self->unconfirmed_.reset();
      answers->results[i] = std::move(result);
      if (--answers->missing > 0) return;
      lock.unlock();
      self->hold_ = std::move(answers->hold);
      answers->then(std::move(answers->results));
    };
    replication::ReplicatedLog::Early early;
    if (durable) {
      early.when_synced = *durable == v1::LEADER;
      early.tell = [self = shared_from_this(), answers] {
        std::unique_lock lock(answers->mutex);
        if (--answers->early_missing > 0) return;
        answers->early = self->core_.early_writes->Begin(self->early_name_);
        lock.unlock();
        self->unconfirmed_.reset();
        for (ProposeResult& result : answers->results) result.outcome = replication::ProposeOutcome::kApplied;
        answers->then(std::move(answers->results));
      };
    }
    core_.proposer->Propose(term, std::move(entries[i]), std::move(done), std::move(early), validator_epoch_,
                            &entry_times_);
  }
}

Task<> WriteOperation::AfterEarlyWrites(std::vector<CopyRange> ranges, std::vector<const document::Filter*> filters,
                                        std::string except) {
  if (call_.statement != nullptr) co_return absl::OkStatus();
  if (core_.applier->locks().Any()) {
    TERRANE_CO_RETURN_IF_ERROR(co_await Callback([&](auto then) {
      if (!core_.transactions->AwaitOrderedWrites(std::move(ranges), then)) then(absl::OkStatus());
    }));
    TERRANE_CO_RETURN_IF_ERROR(co_await Callback([&](auto then) {
      if (!core_.transactions->AwaitMatches(CollectionId(route_.collection_id()), filters, then))
        then(absl::OkStatus());
    }));
  }
  co_return co_await AfterAnsweredWrites(except);
}

Task<> WriteOperation::AfterAnsweredWrites(std::string_view except) {
  if (!core_.early_writes->Any()) co_return absl::OkStatus();
  co_await Callback<bool>([&](auto then) { core_.early_writes->WhenEnded([then] { then(true); }, except); });
  co_return co_await OnWorker();
}

Task<> WriteOperation::Finished(absl::Status status) {
  co_return co_await Callback([&](auto then) {
    done_ = then;
    Finish(std::move(status));
  });
}

void WriteOperation::Finish(absl::Status status) {
  hold_.Release();
  if (absl::IsUnavailable(status) && rpc::ReasonOf(status) == v1::ErrorDetail::DOCUMENT_LOCKED)
    return AnswerWhenUnlocked(status);
  // These only ask to repeat the request, so they need no confirmation.
  if (!unconfirmed_ || absl::IsUnavailable(status) || absl::IsAborted(status)) return Answer(std::move(status));
  const Term term = *unconfirmed_;
  replication::ReplicatedLog* log = core_.proposer->log();
  // The view was taken before this check, and a replica that has the lease in this term also led at that time.
  if (log->HasLease() && StillLeads(term).ok()) return Answer(std::move(status));
  log->ReadIndex([self = shared_from_this(), term, status = std::move(status)](absl::Status confirmed) {
    // A new leader may have confirmed the read after this replica lost its leadership.
    if (confirmed.ok()) confirmed = self->StillLeads(term);
    self->Answer(confirmed.ok() ? status : confirmed);
  });
}

// The latches are released before. Otherwise two transactions and two writers could wait for each other across shards.
void WriteOperation::AnswerWhenUnlocked(const absl::Status& locked) {
  if (const LatchName lock = rpc::DetailOf(locked)->claim(); lock != 0)
    return core_.transactions->write_locks().Await(lock, [self = shared_from_this(), locked] { self->Answer(locked); });
  // Without a blocker, the applier has refused a unique value.
  Locks::Condition blocks = core_.transactions->PreparedByNow(copy());
  if (blocker_ != nullptr) blocks = [blocker = blocker_](const Prepared& one) { return &one == blocker.get(); };
  const auto answer = [self = shared_from_this(), locked](bool) { self->Answer(locked); };
  if (!core_.transactions->AwaitUnlocked(std::move(blocks), answer)) Answer(locked);
}

absl::Status WriteOperation::StillLeads(Term term) const {
  TERRANE_ASSIGN_OR_RETURN(const Term now, core_.proposer->ServingTerm());
  return now == term ? absl::OkStatus() : Unavailable("the leader changed during the request");
}

std::string WriteOperation::NewRetry(const v1::RetryId& id, v1::RetryRecord counts) const {
  if (call_.statement != nullptr) {  // it is not stored, and only says whether the document has matched
    counts.clear_answer();
    return counts.SerializeAsString();
  }
  *counts.mutable_id() = id;
  counts.set_expires_ms(ExpiryOfRetries());
  return counts.SerializeAsString();
}

// Other leaders decide by their own clocks when a record expires. So a slow clock here must not shorten its life (trap T44).
int64_t WriteOperation::ExpiryOfRetries() const {
  return (std::max(core_.clock->Wall(), core_.proposer->LogWall()) + core_.retry_lifetime).count();
}

absl::StatusOr<std::optional<v1::RetryRecord>> WriteOperation::FindRecord(const storage::ReadView& view, CopyId copy,
                                                                          std::string_view shard_key,
                                                                          std::string_view id,
                                                                          const v1::RetryId& retry) {
  TERRANE_ASSIGN_OR_RETURN(const auto bytes, view.GetRetry(copy, shard_key, id, retry.session(), retry.statement()));
  if (!bytes) return std::nullopt;
  v1::RetryRecord record;
  if (!record.ParseFromString(*bytes)) return DataLoss("a stored retry record is damaged");
  return record;
}

}  // namespace terrane::shard
