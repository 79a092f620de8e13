#include "shard/state/proposer.h"

#include <algorithm>
#include <condition_variable>
#include <memory>
#include <optional>
#include <utility>

#include "common/base/status.h"
#include "net/rpc/status.h"
#include "shard/state/entry_level.h"
#include "shard/state/name_fence.h"
#include "shard/state/write_gate.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
using replication::ProposeOutcome;
using replication::ProposeResult;

namespace {

// Appends ShardEntry.hybrid_time (field 1, a varint) to a serialized entry. Protobuf accepts fields in any order, so
// the rest can be serialized before the lock is taken.
void AppendHybridTime(uint64_t time, std::string* bytes) {
  bytes->push_back(0x08);
  while (time >= 0x80) {
    bytes->push_back(static_cast<char>(time | 0x80));
    time >>= 7;
  }
  bytes->push_back(static_cast<char>(time));
}

// False also for an entry that has no writes for the gate.
template <typename Condition>
bool AllWrites(const v1::ShardEntry& entry, Condition holds) {
  if (entry.has_write()) return holds(entry.write());
  const auto& parts = entry.has_prepare() ? entry.prepare().parts() : entry.transaction().parts();
  return (entry.has_transaction() || entry.has_prepare()) && std::all_of(parts.begin(), parts.end(), holds);
}

}  // namespace

absl::StatusOr<Term> Proposer::ServingTerm() const {
  if (const replication::ReplicatedLog* opened = log(); opened != nullptr && admitted_) {
    const replication::LeaderState leader = opened->Leader();
    if (leader.is_leader && leader.ready_to_serve) return leader.term;
  }
  return rpc::NotLeader(leader_endpoint_ ? leader_endpoint_() : "");
}

absl::Status Proposer::TakeOverTime(uint64_t time) {
  if (hybrid_->ObserveForeign(time)) return absl::OkStatus();
  return rpc::WithReason(FailedPrecondition("the clock of the source shard is ", hybrid_->Ahead(time).count(),
                                            " ms ahead of the target's; the limit is ", HybridClock::kMaxAhead.count(),
                                            " ms: set the clocks of their machines"),
                         v1::ErrorDetail::CLOCK_AHEAD);
}

absl::Status Proposer::TakeOverPrepareTime(uint64_t time) {
  // The other shards cannot refuse the time of a commit, so a wrong clock would spread to them.
  const bool is_ahead = clock_is_ahead_;
  if (!is_ahead && hybrid_->ObserveForeign(time)) return absl::OkStatus();
  return rpc::WithReason(FailedPrecondition("the clock of shard ", applier_->shard(),
                                            is_ahead ? " is too far ahead of the metadata service's"
                                                     : " lags too far behind another shard's",
                                            " for a commit over several shards: set the clocks of the machines"),
                         v1::ErrorDetail::CLOCK_AHEAD);
}

absl::StatusOr<uint64_t> Proposer::ReadTime(uint64_t asked) {
  std::lock_guard lock(order_);  // so each entry with an earlier time is counted already
  if (asked == 0) return hybrid_->Next();
  if (hybrid_->ObserveForeign(asked)) return asked;
  return rpc::WithReason(FailedPrecondition("the time of the snapshot is ", hybrid_->Ahead(asked).count(),
                                            " ms ahead of the clock of shard ", applier_->shard(), "; the limit is ",
                                            HybridClock::kMaxAhead.count(), " ms: set the clocks of the machines"),
                         v1::ErrorDetail::CLOCK_AHEAD);
}

bool Proposer::AwaitUpTo(uint64_t time, std::function<void()> then) {
  if (!in_flight_.Await(time, std::move(then))) return false;
  log()->Hurry();
  return true;
}

absl::Status Proposer::CheckKnows(uint32_t feature_level, std::string_view what) const {
  if (Knows(feature_level)) return absl::OkStatus();
  const uint32_t cluster = cluster_level_;
  if (cluster == 0 || cluster >= feature_level)
    return Unavailable("the shard has not taken over the feature level yet");
  return FailedPrecondition(what, " need feature level ", feature_level, ", and the cluster has ", cluster,
                            ": run `terrane upgrade finish` when all processes have the new version");
}

void Proposer::SetLaterTimes(TimeLane lane, v1::WriteEntry* write) {
  if (!Knows(kVersion02Level)) return;
  write->set_later_times(static_cast<uint32_t>(write->changes_size() - 1));
  if (lane.step == 1 || !Knows(kVersion03Level)) return;
  // Shards pass their times on. So the bulks of many could use up a millisecond faster than it passes.
  constexpr uint32_t kHarmlessStep = 8;
  if (lane.step <= kHarmlessStep || hybrid_->Ahead(hybrid_->Latest()) <= HybridClock::kClientAhead)
    write->set_time_step(lane.step);
}

void Proposer::Propose(Term term, v1::ShardEntry entry, std::function<void(ProposeResult)> done,
                       replication::ReplicatedLog::Early early, ValidatorChanges::Epoch validated, EntryTimes* times) {
  if (!Knows(LevelOf(entry))) {
    ProposeResult refused;
    refused.term = term;
    refused.status = FailedPrecondition("this needs feature level ", LevelOf(entry), ", and shard ", applier_->shard(),
                                        " has ", applier_->feature_level(),
                                        ": run `terrane upgrade finish` when all processes have the new version");
    return done(std::move(refused));
  }
  entry.clear_hybrid_time();
  const TimeLane lane = lane_;
  if (entry.write().changes_size() > 1) SetLaterTimes(lane, entry.mutable_write());
  const uint64_t span = EntryTimes::Of(0, entry).span;
  std::string bytes;
  bytes.reserve(entry.ByteSizeLong() + 12);
  entry.AppendToString(&bytes);
  const auto served = [this](const v1::WriteEntry& write) { return Serves(write); };
  const auto certain = [this](const v1::WriteEntry& write) { return !MayBeRefused(write) && Serves(write); };
  const bool changes_gate = !entry.has_reserve_time() && !entry.has_resolve() && !AllWrites(entry, served);
  // The next write of these documents must count later than the commit, however far ahead its time is.
  if (entry.has_resolve()) hybrid_->ObserveOwn(entry.resolve().commit_time() + entry.resolve().longest_delay());
  std::lock_guard lock(order_);
  const auto is_outdated = [&](const v1::WriteEntry& write) {
    return validator_changes_.ChangedAfter(CopyId(write.copy_id()), validated);
  };
  // No replica leads in term 0. So the log refuses the entry, and answers on the thread that `done` expects.
  if (AnyWrite(entry, is_outdated)) return log()->Propose(Term(0), std::move(bytes), std::move(done));
  if (absl::Status held = holds_.Admit(*log(), entry, bytes.size(), &done); !held.ok()) {
    return log()->Propose(Term(0), "", [held = std::move(held), done = std::move(done)](ProposeResult result) {
      result.status = held;
      done(std::move(result));
    });
  }
  if (entry.has_set_indexes() && ChangesValidator(entry.set_indexes())) {
    done = [end = validator_changes_.Begin(CopyId(entry.set_indexes().copy_id())),
            done = std::move(done)](ProposeResult result) {
      end();
      done(std::move(result));
    };
  }
  const uint64_t time = hybrid_->Next(lane, span);
  AppendHybridTime(time, &bytes);
  const uint64_t last_time = time + span;
  if (times != nullptr) *times = EntryTimes::Of(time, entry);
  if (!entry.has_reserve_time()) proposed_until_.store(last_time, std::memory_order_release);
  if (changes_gate) {
    ++gate_changes_;
    done = [this, done = std::move(done)](ProposeResult result) {
      --gate_changes_;
      done(std::move(result));
    };
    early = {};
  } else if (early.tell && (gate_changes_ > 0 || !AllWrites(entry, certain))) {
    // Check gate_changes_ before the view: an entry is counted until its effect is in the view.
    early = {};
  }
  if (!entry.has_reserve_time()) {
    in_flight_.Begin(time, EntriesInFlight::Entry::Of(&entry));
    done = [this, time, done = std::move(done)](ProposeResult result) {
      done(std::move(result));
      if (in_flight_.End(time)) log()->Hurry();
    };
  }
  log()->Propose(term, std::move(bytes), std::move(done), std::move(early));
}

bool Proposer::Serves(const v1::WriteEntry& write) const {
  const std::shared_ptr<const Ownership> ownership = applier_->View();
  const RequestRoute route{CollectionId(write.collection_id()), CopyId(write.copy_id()), Token(write.token())};
  const OwnedChunk* last = nullptr;
  for (const v1::Change& change : write.changes()) {
    if (last != nullptr && last->range.Contains(change.shard_key())) continue;
    if (ownership->CheckKey(route, change.shard_key(), true).kind != Verdict::Kind::kServe) return false;
    last = ownership->At(route.copy, change.shard_key());
  }
  return true;
}

bool Proposer::ChangesValidator(const v1::SetIndexes& schema) const {
  const std::shared_ptr<const IndexesOfCopy> known = applier_->IndexesOf(CopyId(schema.copy_id()));
  const auto begins_filling = [&known](const v1::Index& index) {
    const CopyIndex* const old = known != nullptr ? known->Find(index.id()) : nullptr;
    return index.global().stage() == v1::GlobalIndex::FILLING &&
           (old == nullptr || old->record.definition().global().stage() < v1::GlobalIndex::FILLING);
  };
  if (std::ranges::any_of(schema.indexes(), begins_filling)) return true;
  const v1::CollectionOptions& next = schema.options();
  return !next.validator().empty() &&
         (known == nullptr || known->options.SerializeAsString() != next.SerializeAsString());
}

bool Proposer::MayBeRefused(const v1::WriteEntry& write) const {
  const std::shared_ptr<const IndexesOfCopy> indexes = applier_->IndexesOf(CopyId(write.copy_id()));
  return (indexes != nullptr && indexes->ChecksUnique()) || !CheckWriteGate(indexes.get(), write.writer()).ok() ||
         !CheckNameFence(NameRevisionOf(indexes.get()), write.name_revision()).ok();
}

void Proposer::Propose(v1::ShardEntry entry, std::function<void(absl::StatusOr<EntryResult>)> done) {
  const auto term = ServingTerm();
  if (!term.ok()) return done(term.status());
  Propose(*term, std::move(entry), [this, done = std::move(done)](ProposeResult result) {
    if (const auto* value = std::any_cast<EntryResult>(&result.value)) return done(*value);
    if (absl::Status status = StatusOf(result); !status.ok()) return done(status);
    done(EntryResult{.outcome = Outcome::kApplied, .position = result.position, .digest = {}, .why = {}});
  });
}

absl::StatusOr<EntryResult> Proposer::ProposeAndWait(v1::ShardEntry entry, std::chrono::nanoseconds timeout) {
  struct Waiter {
    std::mutex mutex;
    std::condition_variable wake;
    std::optional<absl::StatusOr<EntryResult>> result;
  };
  auto waiter = std::make_shared<Waiter>();
  Propose(std::move(entry), [waiter](absl::StatusOr<EntryResult> result) {
    std::lock_guard lock(waiter->mutex);
    waiter->result = std::move(result);
    waiter->wake.notify_all();
  });
  std::unique_lock lock(waiter->mutex);
  if (!waiter->wake.wait_for(lock, timeout, [&] { return waiter->result.has_value(); })) {
    return absl::DeadlineExceededError("the entry was not applied in time; it may be later");
  }
  return *waiter->result;
}

// The entry is not in the log, so the client can safely send the request again, to the current leader. The message
// gives the reason, such as too many waiting proposals.
absl::Status Proposer::NotInLog(const absl::Status& why) const {
  v1::ErrorDetail detail;
  detail.set_reason(v1::ErrorDetail::NOT_LEADER);
  if (leader_endpoint_) detail.set_leader_endpoint(leader_endpoint_());
  return rpc::WithDetail(Unavailable("the write was not taken: ", MessageOf(why)), detail);
}

absl::Status Proposer::StatusOf(const ProposeResult& result) const {
  switch (result.outcome) {
    case ProposeOutcome::kApplied:
      return result.status;
    case ProposeOutcome::kNotInLog:
      if (absl::IsInvalidArgument(result.status) || absl::IsFailedPrecondition(result.status)) return result.status;
      return NotInLog(result.status);
    case ProposeOutcome::kUnknown:
      return rpc::WithReason(Unavailable("the outcome is unknown: ", MessageOf(result.status)),
                             v1::ErrorDetail::OUTCOME_UNKNOWN);
  }
  return Internal("unknown outcome of a proposal");
}

}  // namespace terrane::shard
