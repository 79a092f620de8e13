#include "metadata/catalog/collection_list.h"

#include <algorithm>
#include <set>

#include "absl/strings/ascii.h"
#include "common/base/status.h"
#include "metadata/node.h"
#include "metadata/shard_reports.h"
#include "metadata/state/index_variants.h"

namespace terrane::metadata {
namespace {

std::vector<uint32_t> ChooseListed(const State& state, const v1::ListCollectionsRequest& request,
                                   v1::ListCollectionsResponse* response) {
  const std::string search = absl::AsciiStrToLower(request.search());
  std::vector<uint32_t> ids;
  for (const State::CollectionEntry* entry : state.CollectionsIn(request.database())) {
    if (!search.empty() && absl::AsciiStrToLower(entry->record.name()).find(search) == std::string::npos) continue;
    response->set_total(response->total() + 1);
    if (response->total() > request.skip() && (request.limit() == 0 || std::ssize(ids) < request.limit()))
      ids.push_back(entry->record.id());
  }
  if (request.limit() == 0) std::ranges::sort(ids);
  return ids;
}

// By the ids of the collections; only the sizes are set.
std::map<uint32_t, v1::CollectionInfo> SizesIn(const ShardReports& reports) {
  std::map<uint32_t, v1::CollectionInfo> sums;
  for (const auto& [name, report] : reports) {
    if (!report.ok()) continue;
    for (const auto& [collection, use] : report->disk_use()) {
      v1::DiskUse& sum = *sums[collection].mutable_disk_use();
      sum.set_documents(sum.documents() + use.documents());
      sum.set_indexes(sum.indexes() + use.indexes());
    }
    for (const auto& chunk : report->ownership().chunks()) {
      if (chunk.state() != v1::OwnedChunk::OWNED && chunk.state() != v1::OwnedChunk::WRITE_FENCED &&
          chunk.state() != v1::OwnedChunk::READ_FENCED) {
        continue;
      }
      v1::CollectionInfo& sum = sums[chunk.collection_id()];
      sum.set_documents(sum.documents() + chunk.digest().documents().count());
      sum.set_bytes(sum.bytes() + chunk.digest().documents().bytes());
    }
  }
  return sums;
}

void AddSilentShards(const State::CollectionEntry& entry, const ShardReports& reports, v1::CollectionInfo* info) {
  std::set<std::string> silent;
  for (const auto& [min, chunk] : entry.chunks) {
    const auto report = reports.find(chunk.shard());
    if (report != reports.end() && report->second.ok()) continue;
    info->set_unknown_chunks(info->unknown_chunks() + 1);
    silent.insert(chunk.shard());
  }
  info->mutable_silent_shards()->Add(silent.begin(), silent.end());
}

}  // namespace

absl::StatusOr<v1::ListCollectionsResponse> ListCollections(Node& node, const v1::ListCollectionsRequest& request,
                                                            MonotonicTime deadline) {
  if (request.skip() < 0 || request.limit() < 0) return InvalidArgument("skip and limit must not be negative");
  TERRANE_RETURN_IF_ERROR(node.Barrier(deadline));
  v1::ListCollectionsResponse response;
  const std::vector<uint32_t> ids =
      node.Read([&](const State& state) { return ChooseListed(state, request, &response); });
  const MonotonicTime patience = node.clock()->Now() + std::chrono::seconds(2);
  const ShardReports reports = DescribeCollections(node, ids, std::min(deadline, patience));
  TERRANE_RETURN_IF_ERROR(NotCutOff(reports));
  std::map<uint32_t, v1::CollectionInfo> sizes = SizesIn(reports);
  node.Read([&](const State& state) {
    for (const uint32_t id : ids) {
      const State::CollectionEntry* entry = state.FindCollection(CollectionId(id));
      // A resharding may have replaced it meanwhile.
      if (entry != nullptr && !State::IsListed(entry->record)) entry = state.FindCollection(entry->record.name());
      if (entry == nullptr) continue;
      v1::CollectionInfo& info = *response.add_collections() = std::move(sizes[id]);
      *info.mutable_collection() = WithoutVariants(entry->record);
      info.set_chunks(static_cast<int64_t>(entry->chunks.size()));
      AddSilentShards(*entry, reports, &info);
    }
  });
  return response;
}

}  // namespace terrane::metadata
