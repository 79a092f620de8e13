#include "metadata/rebuild/found_collections.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/strings.h"
#include "common/limits/epochs.h"
#include "document/shard_key.h"
#include "metadata/state/global_indexes.h"
#include "metadata/state/resharding.h"
#include "metadata/state/state.h"

namespace terrane::metadata {
namespace {

// An index that was created and dropped since the copy may still be on a shard.
constexpr uint32_t kSkippedIndexIds = 100;

bool HasOwner(const ChosenOwner& part) {
  return part.record.chunk != nullptr;
}

bool HasDocuments(const FoundCollection& found) {
  return std::ranges::any_of(found.parts, [](const ChosenOwner& part) {
    return HasOwner(part) && part.record.chunk->digest().documents().count() > 0;
  });
}

bool IsDropping(const FoundCollection& found) {
  return found.record.state() == v1::Collection::DROPPING;
}

class CollectionFinder {
 public:
  CollectionFinder(const RebuildFacts* facts, std::vector<std::string>* notes) : facts_(*facts), notes_(*notes) {
    for (const v1::Collection& collection : facts_.copy.collections()) copied_[collection.id()] = &collection;
    for (const v1::LostChunk& lost : facts_.copy.lost_chunks()) lost_[{lost.copy_id(), lost.min()}] = &lost;
    gone_ = facts_.dead;
    for (const v1::Shard& shard : facts_.copy.removed_shards()) gone_.insert(shard.name());
  }

  std::map<uint32_t, FoundCollection> Find() && {
    Collect();
    for (auto& [id, found] : found_) TakeSchemaOfShards(&found.record);
    for (auto& [id, found] : found_) SettleReplacement(&found);
    for (auto& [id, found] : found_) SettleMissingKeys(&found);
    SettleNames();
    for (auto& [id, found] : found_) Finish(&found);
    std::erase_if(found_, [](const auto& one) {
      return IsDropping(one.second) && std::ranges::none_of(one.second.parts, HasOwner);
    });
    for (auto& [id, found] : found_) SettleGlobalIndexes(&found);
    return std::move(found_);
  }

 private:
  const v1::Collection* Copied(uint32_t id) const { return copied_.contains(id) ? copied_.at(id) : nullptr; }

  Claim ClaimOf(const v1::OwnedChunk& chunk) const {
    if (chunk.state() == v1::OwnedChunk::RELEASED || chunk.state() == v1::OwnedChunk::IMPORTING)
      return gone_.contains(chunk.moved_to().shard()) ? Claim::kOldCopy : Claim::kNone;
    if (chunk.token() != chunk.hidden_token()) return Claim::kByState;
    // It has taken no write of an application, and may be half restored.
    const auto lost = lost_.find({chunk.copy_id(), chunk.range().min()});
    if (lost != lost_.end()) return lost->second->way_back() != 0 ? Claim::kOldCopy : Claim::kNone;
    return chunk.copy_id() < facts_.copy.next_copy_id() ? Claim::kByState : Claim::kNone;
  }

  void Collect() {
    std::map<uint32_t, std::vector<ShardRecord>> records;
    for (const auto& [id, collection] : copied_) records[id];
    for (const auto& [shard, survey] : facts_.surveys) {
      for (const v1::OwnedChunk& chunk : survey.ownership().chunks())
        records[chunk.collection_id()].push_back({shard, &chunk});
    }
    for (const auto& [id, of_collection] : records) {
      FoundCollection found;
      found.parts = ChooseOwners(of_collection, [this](const v1::OwnedChunk& chunk) { return ClaimOf(chunk); });
      const auto owned = std::ranges::find_if(found.parts, HasOwner);
      if (Copied(id) != nullptr) {
        found.record = *Copied(id);
      } else if (id >= facts_.copy.next_collection_id() && owned != found.parts.end()) {
        found.record = NewRecord(*owned->record.chunk, found.parts.size());
      } else {
        continue;  // the rest of one that was dropped earlier
      }
      found_[id] = std::move(found);
    }
  }

  // Shards do not know whether applications see a collection by `_id` as sharded. One that they do not serves all requests.
  static v1::Collection NewRecord(const v1::OwnedChunk& chunk, size_t parts) {
    v1::Collection record;
    record.set_id(chunk.collection_id());
    record.set_name(chunk.collection());
    record.set_shard_key(chunk.shard_key());
    record.set_epoch(chunk.epoch());
    const auto pattern = document::ShardKeyPattern::Parse(chunk.shard_key());
    const bool has_no_key = chunk.shard_key() == UnshardedKey() || (pattern.ok() && pattern->by_insertion());
    record.set_unsharded(has_no_key && parts == 1);
    record.set_spread((has_no_key && parts > 1) || document::IsKeyOfSpread(chunk.shard_key()));
    if (IsNameOfEntries(record.name())) record.set_entries_of(record.id());
    return record;
  }

  void TakeSchemaOfShards(v1::Collection* record) const {
    const v1::CopyIndexes* latest = nullptr;
    for (const auto& [shard, survey] : facts_.surveys) {
      const auto schema = survey.schemas().find(record->id());
      if (schema != survey.schemas().end() &&
          schema->second.schema_revision() >
              (latest != nullptr ? latest->schema_revision() : record->schema_revision()))
        latest = &schema->second;
    }
    if (latest == nullptr) return;
    const v1::Collection before = *record;
    record->clear_indexes();
    for (const v1::CopyIndex& built : latest->indexes()) {
      v1::Index& index = *record->add_indexes() = built.definition();
      // The end of a build reaches no shard.
      const auto known = std::ranges::find(before.indexes(), index.id(), &v1::Index::id);
      if (known != before.indexes().end() && known->state() > index.state()) {
        index.set_state(known->state());
        index.set_problem(known->problem());
      }
      record->set_next_index_id(std::max(record->next_index_id(), index.id() + 1));
    }
    record->set_next_index_id(record->next_index_id() + kSkippedIndexIds);
    if (latest->has_options()) *record->mutable_options() = latest->options();
    if (latest->has_write_gate()) *record->mutable_write_gate() = latest->write_gate();
    if (latest->name_revision() <= record->name_revision()) return;
    record->set_name_revision(latest->name_revision());
    if (latest->name().empty()) return record->set_state(v1::Collection::DROPPING);
    if (latest->name() != record->name()) record->clear_temporary();
    record->set_name(latest->name());
  }

  // The collection that this one has replaced since the copy, or was to replace. Null: there is none, or it is gone.
  FoundCollection* Predecessor(const FoundCollection& found) {
    const v1::Collection& record = found.record;
    uint32_t id = record.state() == v1::Collection::CREATING ? record.replaces() : 0;
    for (const ChosenOwner& part : found.parts) {
      if (HasOwner(part) && id == 0 && record.state() == v1::Collection::CREATING) id = part.record.chunk->replaces();
    }
    if (id != 0) return found_.contains(id) ? &found_.at(id) : nullptr;
    if (Copied(record.id()) != nullptr) return nullptr;
    const auto is_fenced_for_it = [&record](const ChosenOwner& part) {
      return HasOwner(part) && part.record.chunk->state() == v1::OwnedChunk::READ_FENCED &&
             part.record.chunk->next_shard_key() == record.shard_key();
    };
    FoundCollection* last = nullptr;
    for (auto& [other_id, other] : found_) {
      const bool is_resharded = std::ranges::any_of(other.parts, is_fenced_for_it) ||
                                (IsBeingResharded(other.record) && other.record.resharding().target() == 0);
      if (other_id < record.id() && other.record.name() == record.name() && is_resharded) last = &other;
    }
    return last;
  }

  void SettleReplacement(FoundCollection* found) {
    if (IsDropping(*found)) return;
    const auto is_switched = [](const ChosenOwner& part) {
      return HasOwner(part) && part.record.chunk->replaces() == 0;
    };
    const bool has_switched = std::ranges::any_of(found->parts, is_switched);
    FoundCollection* const old = Predecessor(*found);
    if (old == nullptr) return;
    // The last step before the switch of an empty collection removes its chunk.
    const bool is_emptied = facts_.dead.empty() && std::ranges::none_of(old->parts, HasOwner);
    if (!has_switched && !is_emptied) return found->record.set_state(v1::Collection::DROPPING);
    v1::Collection& record = found->record;
    old->record.set_state(v1::Collection::DROPPING);
    record.set_replaces(old->record.id());
    if (old->record.name_revision() > record.name_revision()) record.set_name(old->record.name());
    record.set_first_id(old->record.first_id() != 0 ? old->record.first_id() : old->record.id());
    *record.mutable_zones() = old->record.resharding().zones();
    if (old->record.has_balancing()) *record.mutable_balancing() = old->record.balancing();
    // The entries have the old shard keys, so a sweep must begin.
    for (v1::Index& index : *record.mutable_indexes()) {
      if (index.has_global()) index.mutable_global()->clear_next_sweep_ms();
    }
    // The switch may have found arrays.
    const auto pattern = document::ShardKeyPattern::Parse(record.shard_key());
    if (pattern.ok() && pattern->is_spread_by_field())
      record.mutable_options()->set_spread_arrays(v1::CollectionOptions::ARRAYS_ALLOWED);
  }

  // While all shards answer, keys without an owner mean that a creation or a drop was under way.
  void SettleMissingKeys(FoundCollection* found) const {
    const v1::Collection& record = found->record;
    if (!facts_.dead.empty() || std::ranges::all_of(found->parts, HasOwner)) return;
    const bool was_lost = std::ranges::contains(facts_.copy.lost_chunks(), record.id(), &v1::LostChunk::collection_id);
    const bool is_half_made = record.state() == v1::Collection::CREATING && !HasDocuments(*found);
    if (!was_lost && (is_half_made || std::ranges::none_of(found->parts, HasOwner)))
      found->record.set_state(v1::Collection::DROPPING);
  }

  // The collection that has got the name last keeps it.
  void SettleNames() {
    std::map<std::string, FoundCollection*> holders;
    const auto since = [](const FoundCollection* one) {
      return std::max(one->record.epoch(), one->record.name_revision());
    };
    for (auto& [id, found] : found_) {
      if (IsDropping(found)) continue;
      const auto [holder, is_first] = holders.try_emplace(found.record.name(), &found);
      if (is_first) continue;
      FoundCollection& loser = since(&found) > since(holder->second) ? *std::exchange(holder->second, &found) : found;
      if (!HasDocuments(loser)) {
        loser.record.set_state(v1::Collection::DROPPING);
        continue;
      }
      const std::string name = StrCat(loser.record.name(), "_", loser.record.id());
      notes_.push_back(StrCat("an earlier collection ", loser.record.name(), " was being dropped or renamed, and is ",
                              name, " now"));
      loser.record.set_name(name);
      loser.record.set_name_revision(FirstOfEpoch(facts_.epoch));
    }
  }

  void Finish(FoundCollection* found) {
    v1::Collection& record = found->record;
    if (!IsDropping(*found) && IsBeingResharded(record) && IsBeforeSwitch(record.resharding()))
      notes_.push_back(StrCat("the resharding of ", record.name(), " is cancelled"));
    record.clear_resharding();
    record.clear_replacement_move();
    record.set_schema_revision(FirstOfEpoch(facts_.epoch));
    if (IsDropping(*found)) return record.clear_name_revision();
    record.set_state(v1::Collection::READY);
    if (record.unsharded() && found->parts.size() > 1) {
      record.clear_unsharded();
      record.set_spread(true);
    }
    // Only the step of a whole restore is in the copy. So nothing else would end what other steps have begun.
    const auto has_it = [&record](const v1::CatalogStep& step) { return PartOf(step, record.id()) != nullptr; };
    if (std::ranges::any_of(facts_.copy.steps(), has_it)) return;
    record.clear_unlisted_until_ms();
    if (record.temporary()) notes_.push_back(StrCat(record.name(), " is the result of a command that has not ended"));
    record.clear_temporary();
    if (record.write_gate().closed_by().empty()) return;
    const uint64_t number = record.write_gate().number();
    record.clear_write_gate();
    record.mutable_write_gate()->set_number(number);
  }

  void SettleGlobalIndexes(FoundCollection* found) {
    if (IsDropping(*found)) return;
    for (v1::Index& index : *found->record.mutable_indexes()) {
      const uint32_t id = index.global().entries();
      if (id == 0) continue;
      const auto entries = found_.find(id);
      if (entries != found_.end() && !IsDropping(entries->second)) {
        if (Copied(id) == nullptr) entries->second.record.set_entries_of(found->record.id());
        continue;
      }
      const uint32_t losses = index.global().losses() + 1;
      index.clear_global();
      index.mutable_global()->set_losses(losses);
    }
    FitGlobalIndexes(&found->record, found->parts.size() == 1);
  }

  const RebuildFacts& facts_;
  std::vector<std::string>& notes_;
  std::map<uint32_t, const v1::Collection*> copied_;
  std::map<std::pair<uint32_t, std::string>, const v1::LostChunk*> lost_;  // by copy and first key
  std::set<std::string> gone_;                                             // shards
  std::map<uint32_t, FoundCollection> found_;
};

}  // namespace

std::map<uint32_t, FoundCollection> FindCollections(const RebuildFacts& facts, std::vector<std::string>* notes) {
  return CollectionFinder(&facts, notes).Find();
}

}  // namespace terrane::metadata
