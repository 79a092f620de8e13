#include "metadata/catalog/collection_frontend.h"

#include <algorithm>
#include <set>

#include "common/collection_name.h"
#include "common/random.h"
#include "common/status.h"
#include "common/suggest.h"
#include "metadata/catalog/collection_creation.h"
#include "metadata/catalog/write_gate_frontend.h"
#include "metadata/node.h"
#include "metadata/shard_reports.h"
#include "rpc/status.h"

namespace terrane::metadata {

absl::Status NoSuchCollection(Node& node, const std::string& name) {
  std::vector<std::string> names;
  node.Read([&](const State& state) {
    // A user may lack the right to know the names in other databases.
    const std::string database = state.users().empty() ? "" : name.substr(0, name.find('.')) + ".";
    for (const auto& [id, entry] : state.collections()) {
      if (State::IsListed(entry.record) && entry.record.name().starts_with(database))
        names.push_back(entry.record.name());
    }
  });
  return rpc::WithReason(NotFound("no collection ", name, DidYouMean(name, names)),
                         v1::ErrorDetail::NO_SUCH_COLLECTION);
}

absl::StatusOr<v1::CreateCollectionResponse> CreateCollection(Node& node, CollectionBackend& backend,
                                                              const v1::CreateCollectionRequest& request,
                                                              MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(CheckCollectionName(request.name()));
  TERRANE_RETURN_IF_ERROR(CheckGateNumber(request.writer(), "writer"));
  document::ShardKeyPattern pattern;
  if (!request.shard_key().empty()) {
    TERRANE_ASSIGN_OR_RETURN(pattern, ReadShardKey(request.shard_key()));
  }
  TERRANE_RETURN_IF_ERROR(node.Barrier(deadline));
  AwaitEarlierCall(node, backend, request.name(), deadline);
  v1::MetadataCommand command;
  command.set_request_id(request.request_id().empty() ? NewUniqueBytes() : request.request_id());
  auto* create = command.mutable_create_collection();
  create->set_name(request.name());
  create->set_writer(request.writer());
  create->set_shard_key(pattern.spec());
  TERRANE_ASSIGN_OR_RETURN(std::vector<std::string> shards, ShardsForChunks(node, deadline));
  create->mutable_shards()->Add(shards.begin(), shards.end());
  TERRANE_ASSIGN_OR_RETURN(std::vector<std::string> points,
                           SplitPoints(request.chunks(), request.split_points(), pattern, shards.size()));
  for (std::string& point : points) create->add_split_points(std::move(point));
  TERRANE_ASSIGN_OR_RETURN(v1::CommandResult result, node.Commit(std::move(command), deadline));
  return AwaitCreation(node, backend, result.collection(), "Try again: its chunks will go to other shards", deadline);
}

absl::Status DropCollection(Node& node, const v1::DropCollectionRequest& request, MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(node.Barrier(deadline));
  v1::MetadataCommand command;
  command.set_request_id(request.request_id().empty() ? NewUniqueBytes() : request.request_id());
  TERRANE_RETURN_IF_ERROR(CheckNotClosed(node, request.name(), request.writer(), command.request_id()));
  for (const std::string& follower : request.followers()) {
    if (DatabaseOf(follower) != DatabaseOf(request.name()))
      return InvalidArgument("followers: ", follower, " is in another database");
    TERRANE_RETURN_IF_ERROR(CheckNotClosed(node, follower, request.writer(), command.request_id()));
  }
  command.mutable_drop_collection()->set_name(request.name());
  command.mutable_drop_collection()->set_ends_database(request.ends_database());
  command.mutable_drop_collection()->set_writer(request.writer());
  ExchangeTimes(node, {request.name()}, deadline);
  auto result = node.Commit(std::move(command), deadline);
  if (absl::IsNotFound(result.status())) return NoSuchCollection(node, request.name());
  TERRANE_RETURN_IF_ERROR(result.status());
  // When the shards have dropped the collection, they refuse requests with old routes. The drop is already committed,
  // so a shard that is away does it later.
  const MonotonicTime patience = node.clock()->Now() + std::chrono::seconds(5);
  const CollectionId id(result->collection().id());
  node.machine().WaitUntil(std::min(deadline, patience),
                           [id](const State& state) { return state.FindCollection(id) == nullptr; });
  return absl::OkStatus();
}

absl::StatusOr<v1::ListCollectionsResponse> ListCollections(Node& node, MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(node.Barrier(deadline));
  const MonotonicTime patience = node.clock()->Now() + std::chrono::seconds(2);
  const ShardReports reports = DescribeShards(node, std::min(deadline, patience));
  TERRANE_RETURN_IF_ERROR(NotCutOff(reports));
  struct Sum {
    int64_t documents = 0;
    int64_t bytes = 0;
    v1::DiskUse disk;
  };
  std::map<uint32_t, Sum> sums;
  for (const auto& [name, report] : reports) {
    if (!report.ok()) continue;
    for (const auto& [collection, use] : report->disk_use()) {
      v1::DiskUse& sum = sums[collection].disk;
      sum.set_documents(sum.documents() + use.documents());
      sum.set_indexes(sum.indexes() + use.indexes());
    }
    for (const auto& chunk : report->ownership().chunks()) {
      if (chunk.state() != v1::OwnedChunk::OWNED && chunk.state() != v1::OwnedChunk::WRITE_FENCED &&
          chunk.state() != v1::OwnedChunk::READ_FENCED) {
        continue;
      }
      Sum& sum = sums[chunk.collection_id()];
      sum.documents += chunk.digest().documents().count();
      sum.bytes += chunk.digest().documents().bytes();
    }
  }
  return node.Read([&](const State& state) {
    v1::ListCollectionsResponse response;
    for (const auto& [id, entry] : state.collections()) {
      if (!State::IsListed(entry.record)) continue;
      auto* info = response.add_collections();
      *info->mutable_collection() = entry.record;
      info->set_chunks(static_cast<int64_t>(entry.chunks.size()));
      info->set_documents(sums[id].documents);
      info->set_bytes(sums[id].bytes);
      if (sums[id].disk.documents() > 0) *info->mutable_disk_use() = sums[id].disk;
      std::set<std::string> silent;
      for (const auto& [min, chunk] : entry.chunks) {
        const auto report = reports.find(chunk.shard());
        if (report != reports.end() && report->second.ok()) continue;
        info->set_unknown_chunks(info->unknown_chunks() + 1);
        silent.insert(chunk.shard());
      }
      info->mutable_silent_shards()->Add(silent.begin(), silent.end());
    }
    return response;
  });
}

}  // namespace terrane::metadata
