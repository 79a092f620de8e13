#include "metadata/state/global_indexes.h"

#include <algorithm>
#include <set>

#include "document/key_encoding.h"
#include "document/shard_key.h"
#include "document/value.h"
#include "metadata/state/resharding.h"

namespace terrane::metadata {
namespace {

bool IsLocalIn(const v1::Collection& collection, const v1::Index& index) {
  return collection.unsharded() || ContainsShardKey(index, collection.shard_key());
}

bool NeedsEntries(const v1::Collection& collection, const v1::Index& index) {
  if ((!index.unique() && !index.prepare_unique()) || index.state() == v1::Index::FAILED) return false;
  if (!IsLocalIn(collection, index)) return true;
  const v1::Resharding& resharding = collection.resharding();
  const bool ends_being_unique =
      index.name() == "_id_" && !index.collation().empty() && resharding.kind() != v1::SPREAD;
  return IsBeingResharded(collection) && IsBeforeSwitch(resharding) && resharding.kind() != v1::UNSHARD &&
         !ends_being_unique && !ContainsShardKey(index, resharding.new_key());
}

bool FitGlobalIndex(const v1::Collection& collection, bool has_one_chunk, v1::Index* index) {
  const bool was_global = index->has_global();
  if (!NeedsEntries(collection, *index)) {
    index->clear_global();
    return was_global;
  }
  v1::GlobalIndex& global = *index->mutable_global();
  // The entries have the old shard keys of their documents.
  if (IsBeingFilled(collection)) global.clear_next_sweep_ms();
  // A shard's own check is exact only while equal values lie in one chunk, and its entries are those values. It stays until
  // the global entries can replace it.
  const bool alone = global.alone() || index->ends_with_id() ||
                     (!IsLocalIn(collection, *index) && (!has_one_chunk || !LacksEntries(*index)));
  const bool changes = !was_global || alone != global.alone();
  global.set_alone(alone);
  return changes;
}

}  // namespace

bool ContainsShardKey(const v1::Index& index, const std::string& shard_key) {
  bool contains = index.collation().empty();
  for (const document::Field& field : document::Fields(shard_key))
    contains = contains && document::FindDirect(index.key(), field.name).value_or(document::ValueView()).IsNumber();
  return contains;
}

std::vector<v1::Zone> ZonesOfEntries(const v1::Collection& collection) {
  const auto pattern = document::ShardKeyPattern::Parse(collection.shard_key());
  if (!pattern.ok() || collection.zones().empty()) return {};
  // Drivers name the ends of the keys by MinKey and MaxKey.
  const std::string least = pattern->hashed() ? "" : document::EncodeKey(document::Value::MinKey());
  const std::string greatest = pattern->hashed() ? "" : document::EncodeKey(document::Value::MaxKey());
  std::set<std::string> names;
  const v1::KeyRange* last = nullptr;
  for (const v1::Zone& zone : collection.zones()) {
    const std::string& min = zone.range().min();
    if (last != nullptr ? min != last->max() : !min.empty() && (least.empty() || !min.starts_with(least))) return {};
    names.insert(zone.name());
    last = &zone.range();
  }
  if (!last->unbounded() && (greatest.empty() ? last->max() < document::kAfterAllHashes : last->max() < greatest))
    return {};
  const std::vector<std::string> borders =
      document::ShardKeyPattern().InitialSplitPoints(static_cast<int>(names.size()));
  std::vector<v1::Zone> zones;
  for (const std::string& name : names) {
    const size_t number = zones.size();
    v1::Zone& zone = zones.emplace_back();
    zone.set_name(name);
    if (number > 0) zone.mutable_range()->set_min(borders[number - 1]);
    number < borders.size() ? zone.mutable_range()->set_max(borders[number])
                            : zone.mutable_range()->set_unbounded(true);
  }
  return zones;
}

bool FitGlobalIndexes(v1::Collection* collection, bool has_one_chunk) {
  bool changes = false;
  const bool ends_with_id = document::IsKeyOfSpread(collection->shard_key());
  for (v1::Index& index : *collection->mutable_indexes()) {
    changes = changes || index.ends_with_id() != ends_with_id;
    index.set_ends_with_id(ends_with_id);
    changes = FitGlobalIndex(*collection, has_one_chunk, &index) || changes;
  }
  return changes;
}

const v1::Index* UnreadyGlobalIndex(const v1::Collection& collection) {
  const auto found = std::ranges::find_if(collection.indexes(), LacksEntries);
  return found == collection.indexes().end() ? nullptr : &*found;
}

bool WaitsForGlobalIndexes(const v1::Collection& collection) {
  return std::ranges::any_of(collection.indexes(), [&collection](const v1::Index& index) {
    return index.has_global() && !index.global().alone() && !IsLocalIn(collection, index);
  });
}

}  // namespace terrane::metadata
