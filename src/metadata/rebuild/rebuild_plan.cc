#include "metadata/rebuild/rebuild_plan.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/base/plural.h"
#include "common/base/strings.h"
#include "common/limits/epochs.h"
#include "metadata/rebuild/found_collections.h"
#include "metadata/state/jobs.h"
#include "metadata/state/losses.h"
#include "migration/ranges.h"

namespace terrane::metadata {
namespace {

// The old service may have issued ids that neither the copy nor a shard has seen. No shard takes its steps any more.
constexpr uint32_t kSkippedIds = 100'000;
// Has the keys that no known shard has. No shard can register under this name, because it counts as removed.
constexpr char kUnknownShard[] = "(unknown)";

class RebuildPlanner {
 public:
  explicit RebuildPlanner(const RebuildFacts* facts) : facts_(*facts), first_(FirstOfEpoch(facts_.epoch)) {}

  RebuildPlan Plan() && {
    BeginState();
    SettleShards();
    SettleJobs();
    for (const auto& [id, found] : FindCollections(facts_, &notes_)) AddCollection(found);
    NoteEndedMoves();
    for (auto& [shard, loss] : losses_) *state_.add_losses() = std::move(loss);
    plan_.report.set_epoch(facts_.epoch);
    plan_.report.set_users(state_.users_size());
    plan_.report.set_lost_chunks(state_.lost_chunks_size());
    plan_.report.mutable_notes()->Add(notes_.begin(), notes_.end());
    return std::move(plan_);
  }

 private:
  void BeginState() {
    state_ = facts_.copy;
    state_.clear_collections();
    state_.clear_chunks();
    state_.clear_lost_chunks();
    state_.clear_losses();
    state_.clear_shards();
    for (const v1::Loss& loss : facts_.copy.losses()) losses_[loss.shard()] = loss;
    for (const v1::Chunk& chunk : facts_.copy.chunks()) pins_[{chunk.collection_id(), chunk.range().min()}] = &chunk;
    state_.set_revision(first_);
    state_.set_next_migration_id(first_);
    state_.set_dead_below(first_);
    state_.set_names_known_after(facts_.hybrid_time);
    state_.set_schemas_known_after(facts_.hybrid_time);
    state_.set_catalog_known_after(facts_.hybrid_time);
    uint32_t collection = state_.next_collection_id();
    uint32_t copy = state_.next_copy_id();
    for (const auto& [shard, survey] : facts_.surveys) {
      for (const uint32_t id : survey.ownership().created()) collection = std::max(collection, id);
      for (const v1::OwnedChunk& chunk : survey.ownership().chunks()) {
        collection = std::max(collection, chunk.collection_id());
        copy = std::max(copy, chunk.copy_id());
      }
    }
    state_.set_next_collection_id(collection + kSkippedIds);
    state_.set_next_copy_id(copy + 10 * kSkippedIds);
  }

  void SettleShards() {
    for (const auto& [name, survey] : facts_.surveys) {
      const auto copied = std::ranges::find(facts_.copy.shards(), name, &v1::Shard::name);
      v1::Shard& shard = *state_.add_shards() = copied != facts_.copy.shards().end() ? *copied : survey.shard();
      if (survey.shard().configuration() > shard.configuration()) {
        *shard.mutable_replicas() = survey.shard().replicas();
        shard.set_configuration(survey.shard().configuration());
      }
      if (shard.drain().job() != 0) shard.clear_drain();
      if (!shard.has_drain()) heirs_.push_back(name);
      plan_.settlements[name].set_epoch(facts_.epoch);
      plan_.report.add_shards(name);
    }
    if (heirs_.empty()) heirs_.push_back(facts_.surveys.begin()->first);
    for (const std::string& name : facts_.dead) {
      const auto copied = std::ranges::find(facts_.copy.shards(), name, &v1::Shard::name);
      v1::Shard& removed = *state_.add_removed_shards() = copied != facts_.copy.shards().end() ? *copied : v1::Shard();
      removed.set_name(name);
    }
    for (v1::NodeRecord& node : *state_.mutable_nodes()) {
      node.clear_metadata();
      if (facts_.dead.contains(node.shard()) && !facts_.answering.contains(node.address()))
        node.set_stage(v1::NodeRecord::RETIRED);
    }
  }

  void SettleJobs() {
    for (v1::Job& job : *state_.mutable_jobs()) {
      if (HasEnded(job)) continue;
      job.set_stage(v1::Job::FAILED);
      job.clear_paused_since_ms();
      job.set_reason("the metadata service was rebuilt");
      notes_.push_back(StrCat("job ", job.id(), " has ended, and its chunks stay where they are"));
    }
  }

  void NoteEndedMoves() {
    int64_t moves = 0;
    int64_t windows = 0;
    for (const auto& [shard, survey] : facts_.surveys) {
      for (const v1::OwnedChunk& chunk : survey.ownership().chunks()) {
        if (chunk.state() != v1::OwnedChunk::IMPORTING && chunk.state() != v1::OwnedChunk::COMPLETE) continue;
        ++(chunk.moved_to().token() != 0 ? windows : moves);
      }
    }
    if (moves > 0)
      notes_.push_back(
          StrCat(tools::Plural(moves, "move"), " had not ended, and each of their chunks has one owner now"));
    if (windows > 0) notes_.push_back(StrCat(tools::Plural(windows, "move"), " can no longer be rolled back"));
  }

  // Shards do not know which one had the keys. With several dead ones, the first stands for all.
  std::string FormerOwner(const ChosenOwner& part, uint32_t collection) {
    if (part.is_old_copy && IsRemoved(part.record.chunk->moved_to().shard()))
      return part.record.chunk->moved_to().shard();
    if (!facts_.dead.empty()) return *facts_.dead.begin();
    const bool was_lost = std::ranges::contains(facts_.copy.lost_chunks(), collection, &v1::LostChunk::collection_id);
    for (const v1::Loss& loss : facts_.copy.losses()) {
      if (was_lost && IsRemoved(loss.shard())) return loss.shard();
    }
    if (!IsRemoved(kUnknownShard)) state_.add_removed_shards()->set_name(kUnknownShard);
    return kUnknownShard;
  }

  bool IsRemoved(const std::string& shard) const {
    return std::ranges::contains(state_.removed_shards(), shard, &v1::Shard::name);
  }

  uint32_t NewCopyId() {
    state_.set_next_copy_id(state_.next_copy_id() + 1);
    return state_.next_copy_id() - 1;
  }
  uint64_t NewMoveId() {
    state_.set_next_migration_id(state_.next_migration_id() + 1);
    return state_.next_migration_id() - 1;
  }

  // A pinned chunk may have been split since.
  bool IsPinned(const v1::Chunk& chunk) const {
    const auto next = pins_.upper_bound({chunk.collection_id(), chunk.range().min()});
    if (next == pins_.begin()) return false;
    const v1::Chunk& pinned = *std::prev(next)->second;
    return pinned.collection_id() == chunk.collection_id() && pinned.shard() == chunk.shard() &&
           migration::FromProto(pinned.range()).Contains(chunk.range().min());
  }

  void AddCollection(const FoundCollection& found) {
    const v1::Collection& record = *state_.add_collections() = found.record;
    const bool serves = record.state() == v1::Collection::READY;
    if (serves && record.entries_of() == 0) plan_.report.set_collections(plan_.report.collections() + 1);
    for (const ChosenOwner& part : found.parts) {
      v1::Chunk& chunk = *state_.add_chunks();
      chunk.set_collection_id(record.id());
      *chunk.mutable_range() = part.range;
      chunk.set_token(first_);
      const bool has_owner = part.record.chunk != nullptr && (!part.is_old_copy || !serves);
      chunk.set_shard(has_owner ? part.record.shard : FormerOwner(part, record.id()));
      chunk.set_copy_id(has_owner ? part.record.chunk->copy_id() : NewCopyId());
      chunk.set_pinned(IsPinned(chunk));
      if (serves) plan_.report.set_chunks(plan_.report.chunks() + 1);
      if (serves && !has_owner) AddLostChunk(record, chunk, part);
      if (part.record.chunk == nullptr) continue;
      v1::SettleEpoch& settlement = plan_.settlements.at(part.record.shard);
      v1::Route& route = serves && has_owner ? *settlement.add_owned() : *settlement.add_dropping();
      route.set_copy_id(part.record.chunk->copy_id());
      *route.mutable_range() = part.range;
      route.set_token(first_);
    }
  }

  void AddLostChunk(const v1::Collection& collection, const v1::Chunk& chunk, const ChosenOwner& part) {
    v1::LostChunk& lost = *state_.add_lost_chunks();
    lost.set_id(NewMoveId());
    lost.set_collection_id(collection.id());
    lost.set_min(chunk.range().min());
    lost.set_hidden_token(chunk.token() + 1);
    if (part.is_old_copy) {
      lost.set_stage(v1::LostChunk::INDEXING);
      lost.set_heir(part.record.shard);
      lost.set_copy_id(part.record.chunk->copy_id());
      lost.set_way_back(NewMoveId());
    } else {
      lost.set_stage(v1::LostChunk::LOADING);
      lost.set_heir(heirs_[collection.unsharded() ? 0 : turn_++ % heirs_.size()]);
      lost.set_copy_id(NewCopyId());
    }
    const bool is_counted = std::ranges::contains(facts_.copy.losses(), chunk.shard(), &v1::Loss::shard);
    v1::Loss& loss = losses_[chunk.shard()];
    loss.set_shard(chunk.shard());
    if (is_counted) return;
    loss.set_since_ms(facts_.now_ms);
    AddToLoss(collection, &loss);
  }

  const RebuildFacts& facts_;
  const uint64_t first_;  // revision, token and id of a move
  RebuildPlan plan_;
  v1::MetadataState& state_ = plan_.state;
  std::vector<std::string> notes_;
  std::map<std::string, v1::Loss> losses_;
  std::map<std::pair<uint32_t, std::string>, const v1::Chunk*> pins_;  // by collection and first key
  std::vector<std::string> heirs_;
  size_t turn_ = 0;
};

}  // namespace

RebuildPlan PlanRebuild(const RebuildFacts& facts) {
  return RebuildPlanner(&facts).Plan();
}

}  // namespace terrane::metadata
