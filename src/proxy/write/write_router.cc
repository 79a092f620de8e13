#include "proxy/write/write_router.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>

#include "cluster/routing/statement_keys.h"
#include "cluster/routing/write_options.h"
#include "common/limits/feature_level.h"
#include "proxy/adapters/older_shards.h"

namespace terrane::proxy {
namespace {

constexpr size_t kBatchBytes = 4 << 20;
// Of the statements that have a lane to themselves.
constexpr size_t kMostLoneLanes = 64;

const routing::ChunkRoute* ChunkOf(const WriteRouting& routing, const Write& write) {
  return routing.map.Find(routing.collection.id, routing::FirstKeyOf(write.statement));
}

std::optional<std::string_view> NamedId(const Write& write) {
  if (write.inserts()) return write.statement.id();
  return write.plan.id;
}

// The lanes of TakeLanes. A statement is bound if all its documents are in one chunk before and after it. It runs in the lane
// of that shard. Each other one has a lane to itself, and only its _id can show that it meets no other.
class LaneDivision {
 public:
  // A shard, and the chunk if a request can concern only one.
  using Destination = std::pair<ShardName, const routing::ChunkRoute*>;

  bool AddBound(const Destination& destination, Write* write) {
    const std::optional<std::string_view> id = NamedId(*write);
    if (lone_lanes_ > 0 && (!id || has_lone_without_id_ || lone_ids_.contains(*id))) return false;
    const auto [lane, is_new] = lane_of_.try_emplace(destination, lanes_.size());
    if (is_new) lanes_.emplace_back();
    lanes_[lane->second].push_back(write);
    return true;
  }

  bool AddLone(Write* write) {
    const std::optional<std::string_view> id = NamedId(*write);
    const auto may_meet = [&id](const Write* other) { return !id || NamedId(*other).value_or(*id) == *id; };
    if (lone_lanes_ == kMostLoneLanes) return false;
    if (std::ranges::any_of(lanes_, [&](const Lane& lane) { return std::ranges::any_of(lane, may_meet); }))
      return false;
    ++lone_lanes_;
    has_lone_without_id_ = !id;
    if (id) lone_ids_.insert(*id);
    lanes_.push_back({write});
    return true;
  }

  std::vector<Lane> Take() { return std::move(lanes_); }

 private:
  std::vector<Lane> lanes_;
  std::map<Destination, size_t> lane_of_;
  size_t lone_lanes_ = 0;
  std::set<std::string_view> lone_ids_;
  bool has_lone_without_id_ = false;
};

}  // namespace

bool MayChangeKey(const OpenCollection& collection, const Write& write) {
  const v1::WriteStatement& statement = write.statement;
  const document::ShardKeyPattern& pattern = collection.pattern;
  if (collection.unsharded || write.inserts() || statement.kind() == v1::WriteStatement::DELETE ||
      (pattern.paths().size() == 1 && pattern.paths()[0] == "_id"))
    return false;
  const bool replaces = statement.kind() == v1::WriteStatement::REPLACE;
  const auto update = routing::UpdateOf(statement, document::Collation());
  if (!update.ok() || (!replaces && update->may_change_every_path())) return true;
  if (!replaces && std::ranges::none_of(update->paths(), [&](const auto& path) { return pattern.DependsOn(path); }))
    return false;
  // Many applications set the key to the value that it has.
  if (!write.plan.shard_key || document::FindDirect(statement.update(), "$rename")) return true;
  if (statement.filter().empty())
    return !replaces || collection.KeyOf(statement.update()).value_or("") != write.plan.shard_key;
  const auto filter = document::Filter::Parse(statement.filter(), /*now_ms=*/1);
  const auto changed =
      filter.ok() ? update->ApplyAsUpsert(*filter, /*wall_ms=*/0, pattern.visible_paths()) : filter.status();
  return !changed.ok() || collection.KeyOf(*changed).value_or("") != write.plan.shard_key;
}

Way WayOf(const WriteRouting& routing, const Write& write) {
  const v1::WriteStatement& statement = write.statement;
  const OpenCollection& collection = routing.collection;
  if (statement.scope() == v1::WriteStatement::ALL) return Way::kAllMatches;
  if (routing::NamesShardKey(statement)) return Way::kOneChunk;
  const bool may_meet_others = !write.plan.id && !routing.is_in_transaction;
  const routing::ChunkRoute* const chunk = ChunkOf(routing, write);
  const bool is_whole = collection.unsharded || (collection.spread && chunk != nullptr && chunk->range == KeyRange());
  if (!is_whole && write.value) return Way::kByValue;
  const bool allows_keyless = !is_whole && (collection.spread || (!collection.needs_key && !routing.has_writer));
  const bool may_be_sent_twice = !is_whole && may_meet_others && routing.is_repeatable;
  const bool has_tickets = routing.map.feature_level() >= kVersion03Level;
  if (statement.upsert() ? allows_keyless : may_be_sent_twice && (allows_keyless || has_tickets)) return Way::kKeyless;
  const bool fits = chunk == nullptr || routing::LiesIn(statement, chunk->range);
  if (statement.upsert()) return fits && is_whole ? Way::kOneChunk : Way::kNowhere;
  // After a resharding, the record of an earlier attempt may lie in any chunk.
  const bool was_resharded = collection.replaces.value() != 0 && routing.map.FindFrozen(collection.replaces) != nullptr;
  // Up to that level, a shard may not know ModifyUnsharded.
  const bool sorts_chunks = !statement.sort().empty() && (!is_whole || routing.map.feature_level() <= kAnswersLevel);
  return !fits || write.plan.ranges.empty() || sorts_chunks || (was_resharded && may_meet_others) ? Way::kFirstMatch
                                                                                                  : Way::kOneChunk;
}

std::vector<Lane> TakeLanes(const WriteRouting& routing, std::span<Write* const>* writes) {
  LaneDivision division;
  for (; !writes->empty(); *writes = writes->subspan(1)) {
    Write* const write = writes->front();
    const bool is_bound = WayOf(routing, *write) == Way::kOneChunk && !MayChangeKey(routing.collection, *write);
    const routing::ChunkRoute* const chunk = is_bound ? ChunkOf(routing, *write) : nullptr;
    LaneDivision::Destination destination;
    if (chunk != nullptr) destination = {chunk->shard, routing.map.feature_level() < kVersion02Level ? chunk : nullptr};
    if (is_bound ? !division.AddBound(destination, write) : !division.AddLone(write)) break;
  }
  return division.Take();
}

WriteBatch NextBatch(const WriteRouting& routing, const Lane& lane, bool ordered, size_t most) {
  WriteBatch batch{{lane[0]}, {0}, {}};
  // If the owner is not known, the first one is sent alone, and its call finds the owner.
  const routing::ChunkRoute* const first = lane.size() > 1 ? ChunkOf(routing, *lane[0]) : nullptr;
  if (first == nullptr) return batch;
  const bool is_older = routing.map.feature_level() < kVersion02Level;
  const bool takes_others = !ordered && !is_older && !routing.is_in_transaction;
  std::map<const routing::ChunkRoute*, uint32_t> numbers = {{first, 0}};
  size_t bytes = lane[0]->statement.update().size();
  for (Write* const write : std::span(lane).subspan(1)) {
    const v1::WriteStatement& statement = write->statement;
    const size_t more = statement.update().size() + statement.filter().size();
    if (batch.writes.size() >= most || bytes + more > kBatchBytes || WayOf(routing, *write) != Way::kOneChunk) break;
    const routing::ChunkRoute* const chunk =
        routing::LiesIn(statement, first->range) ? first : ChunkOf(routing, *write);
    if (chunk != first && ordered) break;
    if (chunk != first && (!takes_others || chunk == nullptr || chunk->shard != first->shard)) continue;
    if (is_older && !(JoinsOthersOnOlderShard(lane[0]->statement) && JoinsOthersOnOlderShard(statement))) break;
    const auto [number, is_new] = numbers.try_emplace(chunk, batch.others.size() + 1);
    if (is_new) batch.others.push_back(chunk);
    bytes += more;
    batch.writes.push_back(write);
    batch.chunk_of.push_back(number->second);
  }
  return batch;
}

}  // namespace terrane::proxy
