// The stages before and after the copy.
#include "metadata/reshard/reshard_stages.h"

#include <algorithm>
#include <utility>

#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "metadata/balancer/policy.h"
#include "metadata/catalog/collection_steps.h"
#include "metadata/reshard/reshard_layout.h"
#include "metadata/reshard/reshard_step.h"
#include "metadata/state/resharding.h"
#include "net/rpc/status.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::seconds kTimeForReshardBarrier(2);

constexpr std::chrono::milliseconds kTimeToHearOfOldReads(2000);

bool MayRemoveOldDocuments(const State& state, const v1::Resharding& record, const ReshardCalls& calls) {
  const std::chrono::milliseconds keep(record.keep_old_ms());
  const std::optional<MonotonicTime> read = calls.node().proxies().LastOldRead(record.source());
  const bool is_unused = (!read || calls.Now() - *read >= keep) &&
                         calls.Now() - calls.memory().leads_since >= std::min(keep, kTimeToHearOfOldReads);
  if (is_unused && calls.node().clock()->Wall() - WallTime(record.stage_since_ms()) >= keep) return true;
  const State::CollectionEntry* const old = state.FindCollection(CollectionId(record.source()));
  if (old == nullptr) return true;
  // A shard that drains should not have to wait for them.
  return std::ranges::any_of(old->chunks, [&](const auto& chunk) {
    const v1::Shard* const shard = state.FindShard(chunk.second.shard());
    return shard == nullptr || shard->has_drain();
  });
}

// No operator has asked for the balancer's resharding, so it cancels itself rather than block other work.
absl::Status CheckBalancerGoesOn(const State& state, const v1::Collection& collection, WallTime now) {
  constexpr uint32_t kMostAttemptsOfBalancer = 20;
  constexpr std::chrono::hours kLongestOfBalancer(6);
  const v1::Resharding& record = collection.resharding();
  if (!record.by_balancer() || !IsBeforeSwitch(record)) return absl::OkStatus();
  const balancer::Policy policy = balancer::ReadPolicy([&](const std::string& name) { return state.Setting(name); });
  if (!policy.enabled || !policy.spreads || collection.balancing().off()) return InvalidArgument("the balancer is off");
  for (const auto& [name, shard] : state.shards()) {
    if (shard.has_drain() && state.ChunksOfShards().contains(name)) return InvalidArgument("shard ", name, " drains");
  }
  const bool is_stuck =
      record.attempt() > kMostAttemptsOfBalancer || now - WallTime(record.began_ms()) > kLongestOfBalancer;
  return is_stuck ? InvalidArgument("it has not come to its switch in time") : absl::OkStatus();
}

}  // namespace

ReshardOutcome RunReshardStage(ReshardCalls* calls, CollectionId collection) {
  Node& node = calls->node();
  const auto read = [&] {
    return node.Read([&](const State& state) {
      const State::CollectionEntry* const entry = state.FindCollection(collection);
      if (entry == nullptr) return v1::Collection();
      const bool is_due =
          KeepsOldDocuments(entry->record) && MayRemoveOldDocuments(state, entry->record.resharding(), *calls);
      return IsBeingResharded(entry->record) || is_due ? entry->record : v1::Collection();
    });
  };
  const uint64_t id = read().resharding().id();
  if (id == 0) return {};
  // With an old record, this leader would write into a collection that serves already.
  if (absl::Status leads = node.Barrier(calls->Now() + kTimeForReshardBarrier); !leads.ok()) return {id, leads};
  const v1::Collection carrier = read();
  if (carrier.resharding().id() != id) return {id, absl::OkStatus()};
  ReshardStep step(calls, carrier);
  absl::Status status =
      node.Read([&](const State& state) { return CheckBalancerGoesOn(state, carrier, node.clock()->Wall()); });
  if (status.ok()) status = step.Run();
  const bool is_hopeless = absl::IsInvalidArgument(status) || absl::IsOutOfRange(status) ||
                           rpc::ReasonOf(status) == v1::ErrorDetail::DIGEST_MISMATCH;
  if (!is_hopeless) return {id, status};
  LogWarn("resharding", "cancels itself", {{"id", id}, {"collection", carrier.name()}, {"why", status}});
  v1::MetadataCommand::AdvanceResharding failure;
  failure.set_reason(std::string(MessageOf(status)));
  return {id, step.Advance(v1::Resharding::CANCELLING, std::move(failure))};
}

absl::Status ReshardStep::Run() {
  switch (record_.stage()) {
    case v1::Resharding::PREPARING:
      return Prepare();
    case v1::Resharding::CREATING:
      return Create();
    case v1::Resharding::COPYING:
      return relays_ ? RelayCopy() : CopyRound();
    case v1::Resharding::CATCHING_UP:
      return progress_.fences_remain() ? OpenFences() : CatchUp();
    case v1::Resharding::SWITCHING: {
      v1::MetadataCommand::AdvanceResharding interrupted;
      interrupted.set_reason("the metadata service was interrupted during the switch");
      return Advance(v1::Resharding::CATCHING_UP, std::move(interrupted));
    }
    case v1::Resharding::SWITCHED:
      return End(v1::ReshardEntry::END, v1::Resharding::KEEPING_OLD);
    case v1::Resharding::CANCELLING:
      return End(v1::ReshardEntry::CANCEL, v1::Resharding::CANCELLED);
    default:
      return Advance(v1::Resharding::DONE);
  }
}

absl::Status ReshardStep::Advance(v1::Resharding::Stage to, v1::MetadataCommand::AdvanceResharding details) {
  details.set_collection_id(carrier_.id());
  details.set_id(record_.id());
  details.set_from(record_.stage());
  details.set_attempt(record_.attempt());
  details.set_to(to);
  *details.mutable_progress() = progress_;
  v1::MetadataCommand command;
  *command.mutable_advance_resharding() = std::move(details);
  TERRANE_ASSIGN_OR_RETURN(last_revision_, calls_.Commit(std::move(command)));
  if (to != record_.stage())
    LogInfo("resharding", "enters a stage", {{"id", record_.id()}, {"stage", v1::Resharding::Stage_Name(to)}});
  record_.set_stage(to);
  return absl::OkStatus();
}

std::set<std::string> ReshardStep::ShardsOf(uint32_t collection) const {
  return node_.Read([&](const State& state) {
    std::set<std::string> shards;
    const State::CollectionEntry* const entry = state.FindCollection(CollectionId(collection));
    if (entry == nullptr) return shards;
    for (const auto& [min, chunk] : entry->chunks) {
      if (!state.IsRemoved(chunk.shard())) shards.insert(chunk.shard());
    }
    return shards;
  });
}

v1::ReshardEntry ReshardStep::Entry(uint32_t collection, v1::ReshardEntry::Kind kind) const {
  v1::ReshardEntry entry;
  entry.set_kind(kind);
  entry.mutable_move()->set_migration_id(record_.id());
  entry.mutable_move()->set_attempt(record_.attempt());
  entry.set_collection_id(collection);
  if (kind == v1::ReshardEntry::PIN) entry.set_other_key(record_.new_key());
  if (kind == v1::ReshardEntry::BEGIN_FILLING) entry.set_other_key(record_.old_key());
  if (kind == v1::ReshardEntry::OPEN) entry.mutable_move()->set_attempt(record_.attempt() - 1);
  return entry;
}

ReshardStep::Questions ReshardStep::ForShardsOf(uint32_t collection, v1::ReshardEntry::Kind kind) const {
  v1::ReshardStep step;
  *step.mutable_entry() = Entry(collection, kind);
  Questions questions;
  for (const std::string& shard : ShardsOf(collection)) questions.push_back({shard, step});
  return questions;
}

absl::Status ReshardStep::CheckStillWanted() const {
  const bool wanted = node_.Read([&](const State& state) {
    const State::CollectionEntry* const entry = state.FindCollection(CollectionId(carrier_.id()));
    if (entry == nullptr || !IsBeingResharded(entry->record)) return false;
    const v1::Resharding& now = entry->record.resharding();
    return now.id() == record_.id() && now.stage() == record_.stage() && !now.stopped();
  });
  return wanted ? absl::OkStatus() : Aborted("the resharding was stopped");
}

migration::Limits ReshardStep::LimitsOfMoves() const {
  return migration::ReadLimits([this](const std::string& name) { return node_.Setting(name); });
}

absl::Status ReshardStep::Create() {
  Questions chunks;
  node_.Read([&](const State& state) {
    const State::CollectionEntry* const target = state.FindCollection(CollectionId(record_.target()));
    if (target == nullptr) return;
    for (const auto& [min, chunk] : target->chunks)
      chunks.push_back({chunk.shard(), CreateStep(target->record, chunk)});
  });
  const MonotonicTime deadline = Soon() + static_cast<int64_t>(chunks.size()) * kTimeForEachChunk;
  TERRANE_RETURN_IF_ERROR(calls_.Ask(chunks, deadline).status());
  TERRANE_RETURN_IF_ERROR(calls_.Ask(ForShardsOf(record_.target(), v1::ReshardEntry::BEGIN_FILLING), Soon()).status());
  // A leader of an older version may take over, and would switch without building them. And ids that are equal under a
  // collation are found as they arrive, by the index `_id_`.
  if (relays_ || GainsCollatedIds(carrier_)) {
    TERRANE_ASSIGN_OR_RETURN(const std::string building, BuildIndexes());
    if (!building.empty()) return Unavailable(building);
  }
  const Questions pins = ForShardsOf(record_.source(), v1::ReshardEntry::PIN);
  TERRANE_ASSIGN_OR_RETURN(const auto pinned, calls_.Ask(pins, Soon()));
  for (size_t i = 0; i < pins.size(); ++i) {
    v1::ReshardingProgress::Cursor& cursor = *progress_.add_cursors();
    cursor.set_shard(pins[i].shard);
    cursor.set_position(std::get<v1::ReshardAnswer>(pinned[i]).position());
  }
  return Advance(v1::Resharding::COPYING);
}

absl::Status ReshardStep::End(v1::ReshardEntry::Kind kind, v1::Resharding::Stage next) {
  Questions questions = ForShardsOf(record_.source(), kind);
  // A cancelled target is dropped, which ends its filling.
  if (kind == v1::ReshardEntry::END)
    std::ranges::move(ForShardsOf(record_.target(), kind), std::back_inserter(questions));
  TERRANE_RETURN_IF_ERROR(calls_.Ask(questions, Soon()).status());
  progress_.clear_cursors();
  progress_.clear_fences_remain();
  return Advance(next);
}

}  // namespace terrane::metadata
