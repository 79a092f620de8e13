// split, moveChunk, moveRange, mergeChunks, mergeAllChunksOnShard and clearJumboFlag.
#include <algorithm>
#include <set>

#include "proxy/mongo/admin.h"
#include "proxy/mongo/catalog/index_specs.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/sharding/chunk_bounds.h"
#include "proxy/mongo/sharding/layout.h"
#include "proxy/mongo/sharding/shared_steps.h"
#include "terrane/v1/placement.pb.h"

namespace terrane::mongo {
namespace {

// An encoded key in the chunk that `find` or `bounds` names.
absl::StatusOr<std::string> KeyInChunk(Command& command, const proxy::OpenCollection& collection) {
  const std::string_view find = command.arguments.Document("find");
  const std::vector<std::string_view> bounds = command.arguments.DocumentList("bounds");
  TERRANE_RETURN_IF_ERROR(command.arguments.status());
  if (bounds.size() != (find.empty() ? 2 : 0))
    return Error(Code::kBadValue, command.name, " needs either find, or bounds: [min, max]");
  if (!find.empty()) {
    TERRANE_ASSIGN_OR_RETURN(const document::Filter filter, document::Filter::Parse(find));
    if (auto key = collection.pattern.FilterTargets(filter).shard_key) return *std::move(key);
    return Error(Code::kShardKeyNotFound, "find must have a value for each field of the shard key ",
                 collection.pattern.ToString());
  }
  TERRANE_ASSIGN_OR_RETURN(std::string min, ReadBound(collection.pattern, bounds[0]));
  const auto map = command.shared.proxy.routes->Get();
  const routing::ChunkRoute* route = map->Find(collection.id, min);
  if (route != nullptr && route->range.min == min &&
      SameKey(ShowBound(collection.pattern, route->range.max), bounds[1]))
    return min;
  return Error(Code::kBadValue, "no chunk has these bounds; config.chunks lists them");
}

// `at_key`: otherwise in the middle of the chunk that has the key.
Task SplitChunk(Command& command, const std::string& key, bool at_key) {
  v1::SplitChunkRequest request;
  v1::SplitChunkResponse response;
  request.set_collection(command.collection);
  request.set_key(key);
  if (at_key) request.set_at(key);
  co_return co_await CallAdmin(command, request, &response);
}

bool AreOnOneShard(const std::vector<routing::ChunkRoute>& chunks) {
  return std::ranges::all_of(
      chunks, [&chunks](const routing::ChunkRoute& chunk) { return chunk.shard == chunks.front().shard; });
}

Task MergeWithNext(Command& command, const std::string& key) {
  v1::MergeChunksRequest request;
  v1::MergeChunksResponse response;
  request.set_collection(command.collection);
  request.set_key(key);
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, request, &response));
  if (response.has_migration()) {
    TERRANE_CO_RETURN_IF_ERROR(co_await AwaitMove(command, response.migration().id()));
    TERRANE_CO_RETURN_IF_ERROR(co_await AwaitMove(command, response.migration().partner()));
  }
  co_return co_await RefreshRoutes(command);
}

// A merge may copy both chunks. So it goes in rounds of pairs, which copy a document only log(n) times.
Task MergeRange(Command& command, CollectionId collection, const KeyRange& range) {
  for (size_t before = SIZE_MAX;;) {
    const std::vector<routing::ChunkRoute> chunks = KnownChunks(command, collection, range);
    if (chunks.size() == 1) co_return absl::OkStatus();
    if (chunks.size() >= before || !AreOnOneShard(chunks))
      co_return Error(Code::kConflictingOperationInProgress,
                      "the chunks were split, moved or dropped meanwhile; use sh.disableBalancing first");
    before = chunks.size();
    for (size_t i = 0; i + 1 < chunks.size(); i += 2) {
      const KeyRange both{chunks[i].range.min, chunks[i + 1].range.max};
      const std::vector<routing::ChunkRoute> now = KnownChunks(command, collection, both);
      if (now.size() > 1 && AreOnOneShard(now)) TERRANE_CO_RETURN_IF_ERROR(co_await MergeWithNext(command, both.min));
    }
  }
}

// The longest ranges on the shard that cross no border of a zone.
std::vector<KeyRange> MergeableRanges(const std::vector<routing::ChunkRoute>& chunks, const v1::Collection& record,
                                      std::string_view shard) {
  std::set<std::string> borders;
  for (const v1::Zone& zone : record.zones()) {
    borders.insert(zone.range().min());
    borders.insert(zone.range().max());
  }
  std::vector<KeyRange> ranges;
  for (const routing::ChunkRoute& chunk : chunks) {
    if (chunk.shard != shard) continue;
    if (ranges.empty() || ranges.back().max != chunk.range.min || borders.contains(chunk.range.min))
      ranges.push_back(chunk.range);
    ranges.back().max = chunk.range.max;
  }
  return ranges;
}

}  // namespace

Task Split(Command& command) {
  ReadFullName(command);
  const std::string_view middle = command.arguments.Document("middle");
  if (middle.empty()) command.arguments.Ignore({"find", "bounds"});  // KeyInChunk reads them
  std::shared_ptr<const proxy::OpenCollection> collection;
  TERRANE_CO_RETURN_IF_ERROR(co_await OpenSharded(command, &collection));
  TERRANE_CO_ASSIGN_OR_RETURN(const std::string key, middle.empty() ? KeyInChunk(command, *collection)
                                                                    : ReadBound(collection->pattern, middle));
  if (!middle.empty() && key.empty())
    co_return Error(Code::kBadValue, "middle is the least key, where a chunk begins already");
  co_return co_await SplitChunk(command, key, /*at_key=*/!middle.empty());
}

Task MoveChunk(Command& command) {
  ReadFullName(command);
  command.arguments.Require("to");
  const std::string_view to = command.arguments.Text("to");
  command.arguments.Ignore({"find", "bounds"});                                      // KeyInChunk reads them
  command.arguments.Ignore({"_secondaryThrottle", "_waitForDelete", "forceJumbo"});  // each move is like that
  std::shared_ptr<const proxy::OpenCollection> collection;
  TERRANE_CO_RETURN_IF_ERROR(co_await OpenSharded(command, &collection));
  TERRANE_CO_ASSIGN_OR_RETURN(const std::string key, KeyInChunk(command, *collection));
  uint64_t move = 0;
  TERRANE_CO_RETURN_IF_ERROR(co_await MoveChunkTo(command, collection->id, key, to, &move));
  TellOfMove(command, move);
  co_return absl::OkStatus();
}

Task MoveRange(Command& command) {
  Arguments& arguments = command.arguments;
  ReadFullName(command);
  arguments.Require("toShard");
  const std::string_view to = arguments.Text("toShard"), min = arguments.Document("min"),
                         max = arguments.Document("max");
  if (min.empty() && max.empty()) arguments.Fail(Error(Code::kInvalidOptions, "moveRange needs min or max"));
  arguments.Ignore({"secondaryThrottle", "waitForDelete", "forceJumbo"});  // each move is like that
  std::shared_ptr<const proxy::OpenCollection> collection;
  TERRANE_CO_RETURN_IF_ERROR(co_await OpenSharded(command, &collection));
  TERRANE_CO_RETURN_IF_ERROR(CheckKnownShard(command, to));
  TERRANE_CO_ASSIGN_OR_RETURN(const KeyRange asked, ReadKeyRange(collection->pattern, min, max));
  const std::vector<routing::ChunkRoute> chunks = KnownChunks(command, collection->id, asked);
  if (chunks.empty() || (chunks.size() > 1 && !min.empty() && !max.empty()))
    co_return Error(Code::kIllegalOperation, "min and max must lie in one chunk; config.chunks lists them");
  const routing::ChunkRoute& chunk = min.empty() ? chunks.back() : chunks.front();
  if (chunk.shard == to) co_return absl::OkStatus();
  const KeyRange range = asked.Intersect(chunk.range);
  if (range.min != chunk.range.min)
    TERRANE_CO_RETURN_IF_ERROR(co_await SplitChunk(command, range.min, /*at_key=*/true));
  if (range.max != chunk.range.max)
    TERRANE_CO_RETURN_IF_ERROR(co_await SplitChunk(command, *range.max, /*at_key=*/true));
  uint64_t move = 0;
  TERRANE_CO_RETURN_IF_ERROR(co_await MoveChunkTo(command, collection->id, range.min, to, &move));
  TellOfMove(command, move);
  co_return absl::OkStatus();
}

Task MergeChunks(Command& command) {
  ReadFullName(command);
  const std::vector<std::string_view> bounds = command.arguments.DocumentList("bounds");
  if (bounds.size() != 2) command.arguments.Fail(Error(Code::kInvalidOptions, "mergeChunks needs bounds: [min, max]"));
  std::shared_ptr<const proxy::OpenCollection> collection;
  TERRANE_CO_RETURN_IF_ERROR(co_await OpenSharded(command, &collection));
  TERRANE_CO_ASSIGN_OR_RETURN(const KeyRange range, ReadKeyRange(collection->pattern, bounds[0], bounds[1]));
  v1::Collection record;
  TERRANE_CO_RETURN_IF_ERROR(co_await FetchRecord(command, &record));
  const std::vector<routing::ChunkRoute> chunks = KnownChunks(command, collection->id, range);
  if (chunks.empty() || MergeableRanges(chunks, record, chunks.front().shard).front() != range)
    co_return Error(Code::kIllegalOperation,
                    "bounds must enclose whole chunks of one shard and one zone; config.chunks lists them");
  co_return co_await MergeRange(command, collection->id, range);
}

Task MergeAllChunksOnShard(Command& command) {
  ReadFullName(command);
  command.arguments.Require("shard");
  const std::string_view shard = command.arguments.Text("shard");
  command.arguments.Refuse({"maxNumberOfChunksToMerge", "maxTimeProcessingChunksMS"});
  std::shared_ptr<const proxy::OpenCollection> collection;
  TERRANE_CO_RETURN_IF_ERROR(co_await OpenSharded(command, &collection));
  TERRANE_CO_RETURN_IF_ERROR(CheckKnownShard(command, shard));
  v1::Collection record;
  TERRANE_CO_RETURN_IF_ERROR(co_await FetchRecord(command, &record));
  const std::vector<KeyRange> ranges = MergeableRanges(KnownChunks(command, collection->id), record, shard);
  for (const KeyRange& range : ranges) TERRANE_CO_RETURN_IF_ERROR(co_await MergeRange(command, collection->id, range));
  co_return absl::OkStatus();
}

// No chunk is too large to move. Only a pin keeps the balancer away from it.
Task ClearJumboFlag(Command& command) {
  ReadFullName(command);
  command.arguments.Ignore({"find", "bounds"});  // KeyInChunk reads them
  std::shared_ptr<const proxy::OpenCollection> collection;
  TERRANE_CO_RETURN_IF_ERROR(co_await OpenSharded(command, &collection));
  TERRANE_CO_ASSIGN_OR_RETURN(const std::string key, KeyInChunk(command, *collection));
  co_return co_await SetPin(command, key, /*pinned=*/false);
}

}  // namespace terrane::mongo
