#include "proxy/mongo/catalog/sizes.h"

#include <algorithm>

#include "proxy/mongo/admin.h"
#include "proxy/mongo/catalog/index_specs.h"
#include "proxy/mongo/read/reading.h"
#include "proxy/mongo/server/system_collections.h"

namespace terrane::mongo {

namespace {

// Like a read, it waits for a shard that restarts, and for a chunk that changes its owner.
Task MeasureChunks(Command& command, v1::ListChunksRequest& request, v1::ListChunksResponse* response) {
  const MonotonicTime deadline = command.DeadlineOr(command.shared.proxy.default_deadline);
  while (true) {
    response->Clear();
    TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, request, response));
    const auto silent = std::ranges::find(response->chunks(), false, &v1::ChunkInfo::has_digest);
    if (silent == response->chunks().end()) co_return absl::OkStatus();
    if (Clock::System()->Now() >= deadline)
      co_return Unavailable("shard ", silent->chunk().shard(), " does not answer");
    TERRANE_CO_RETURN_IF_ERROR(co_await command.PauseBeforeAskingAgain());
  }
}

Task MeasureSystemCollection(Command& command, CollectionSizes* sizes) {
  Builder sums = Object("_id", 0).Append("documents", Object("$sum", 1));
  sums.Append("bytes", Object("$sum", Object("$bsonSize", "$$ROOT")));
  const std::string pipeline = ArrayBuilder().Add(Object("$group", sums)).Finish();
  const CursorOptions options;
  Documents results;
  TERRANE_CO_RETURN_IF_ERROR(co_await ReadAll(command, pipeline, options, &results));
  Arguments fields("$group", results.empty() ? kEmptyDocument : std::string_view(results.front()));
  sizes->total.documents = fields.Count("documents").value_or(0);
  sizes->total.bytes = fields.Count("bytes").value_or(0);
  sizes->indexes.assign(1, IdIndex());
  co_return absl::OkStatus();
}

}  // namespace

Task MeasureCollection(Command& command, CollectionSizes* sizes) {
  const absl::Status listed = co_await FetchListedIndexes(command, &sizes->indexes);
  if (IsMissingCollection(listed) && IsListedSystemCollection(command))
    co_return co_await MeasureSystemCollection(command, sizes);
  TERRANE_CO_RETURN_IF_ERROR(listed);
  std::erase_if(sizes->indexes, [](const v1::Index& index) { return index.state() == v1::Index::FAILED; });
  sizes->options = *KnownOptions(command);
  if (sizes->options.has_time_series()) sizes->indexes.erase(sizes->indexes.begin());
  if (sizes->options.has_clustered_index()) sizes->indexes.front().set_name(sizes->options.clustered_index());
  v1::ListChunksRequest request;
  v1::ListChunksResponse response;
  request.set_collection(command.collection);
  TERRANE_CO_RETURN_IF_ERROR(co_await MeasureChunks(command, request, &response));
  for (const v1::ChunkInfo& chunk : response.chunks()) {
    sizes->total.Add(chunk);
    sizes->shards[chunk.chunk().shard()].Add(chunk);
  }
  for (const auto& use : response.disk_use()) {
    sizes->total.Add(use.second);
    sizes->shards[use.first].Add(use.second);
  }
  // Tools expect an unsharded collection on one shard, and read only the first report.
  const auto map = command.shared.proxy.routes->Get();
  const routing::CollectionRoutes* const routes = map->FindCollection(command.collection);
  if (routes != nullptr && routes->spread && !response.chunks().empty()) {
    sizes->total.chunks = 1;
    sizes->shards.clear();
    sizes->shards[response.chunks(0).chunk().shard()] = sizes->total;
  }
  co_return absl::OkStatus();
}

int64_t ReadScale(Arguments& arguments) {
  const int64_t scale = arguments.Count("scale").value_or(1);
  if (scale == 0) arguments.Fail(Error(Code::kBadValue, "scale must be 1 or greater"));
  return std::min<int64_t>(scale, INT32_MAX);
}

Builder StorageStats(const Size& size, const CollectionSizes& all, int64_t scale) {
  const std::vector<v1::Index>& indexes = all.indexes;
  Builder index_sizes;
  ArrayBuilder builds;
  for (const v1::Index& index : indexes) {
    if (index.state() == v1::Index::BUILDING) builds.Add(index.name());
    const auto known = size.of_index.find(index.id());
    index_sizes.Append(index.name(), Narrow(known == size.of_index.end() ? 0 : known->second / scale));
  }
  const Value bytes = Narrow(size.bytes / scale);
  Builder stats =
      Object("count", Narrow(size.documents)).Append("size", bytes).Append("avgObjSize", Narrow(size.Average()));
  stats.Append("storageSize", Narrow(size.Stored() / scale)).Append("totalSize", Narrow(size.OnDisk() / scale));
  stats.Append("freeStorageSize", 0).Append("numOrphanDocs", 0);  // `count` has only what its shard owns
  stats.Append("capped", all.options.has_capped_bytes());
  if (all.options.has_capped_bytes())
    stats.Append("max", Narrow(all.options.capped_documents()))
        .Append("maxSize", Narrow(all.options.capped_bytes() / scale));
  // Tools know a time series by this field. Each measurement counts as a bucket.
  if (all.options.has_time_series())
    stats.Append("timeseries", Object("bucketCount", Narrow(size.documents))
                                   .Append("avgBucketSize", Narrow(size.Average()))
                                   .Append("numMeasurementsCommitted", Narrow(size.documents)));
  stats.Append("nindexes", static_cast<int32_t>(indexes.size()))
      .Append("indexBuilds", builds)
      .Append("indexSizes", index_sizes)
      .Append("totalIndexSize", Narrow(size.index_bytes / scale));
  return stats.Append("scaleFactor", Narrow(scale));
}

}  // namespace terrane::mongo
