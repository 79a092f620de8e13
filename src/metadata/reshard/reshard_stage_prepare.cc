// Waits until the collection is at rest, and chooses the new chunks.
#include <algorithm>
#include <utility>

#include "common/base/status.h"
#include "metadata/catalog/collection_creation.h"
#include "metadata/catalog/index_frontend.h"
#include "metadata/reshard/reshard_layout.h"
#include "metadata/reshard/reshard_plan.h"
#include "metadata/reshard/reshard_step.h"
#include "metadata/shard_reports.h"
#include "metadata/state/global_indexes.h"
#include "migration/stages.h"

namespace terrane::metadata {
namespace {

constexpr int64_t kSampledKeys = 10'000;

absl::Status CheckIsAtRest(const State& state, const v1::Collection& collection) {
  for (const auto& [id, move] : state.migrations()) {
    if (move.collection_id() == collection.id() && !migration::IsEnded(migration::StageOf(move)))
      return Unavailable("move ", id, move.paused() ? " is paused" : " has not ended");
  }
  for (const v1::Index& index : collection.indexes()) {
    if (index.state() == v1::Index::BUILDING) return Unavailable("index ", index.name(), " is being built");
  }
  if (const v1::Index* const index = UnreadyGlobalIndex(collection))
    return Unavailable("index ", index->name(), " is becoming global");
  return absl::OkStatus();
}

}  // namespace

absl::Status ReshardStep::Prepare() {
  std::vector<v1::Chunk> chunks;
  TERRANE_RETURN_IF_ERROR(node_.Read([&](const State& state) {
    const State::CollectionEntry* const entry = state.FindCollection(CollectionId(record_.source()));
    if (entry == nullptr) return Aborted("the collection was dropped");
    for (const auto& [min, chunk] : entry->chunks) chunks.push_back(chunk);
    return CheckIsAtRest(state, entry->record);
  }));
  const ShardReports reports = DescribeShards(node_, Soon());
  int64_t documents = 0;
  for (const v1::Chunk& chunk : chunks) {
    const auto report = reports.find(chunk.shard());
    if (report == reports.end() || !report->second.ok())
      return Unavailable("shard ", chunk.shard(), " does not answer");
    documents += SumOf(PartsOf(*report->second, chunk.copy_id(), chunk.range())).documents().count();
  }
  progress_.set_documents_total(documents);
  TERRANE_ASSIGN_OR_RETURN(const auto pattern, document::ShardKeyPattern::Parse(record_.new_key()));
  v1::MetadataCommand::AdvanceResharding target;
  if (record_.kind() == v1::REFINE) {
    for (const v1::Chunk& chunk : chunks) {
      if (!chunk.range().min().empty()) target.add_split_points(chunk.range().min());
      target.add_shards(chunk.shard());
    }
  } else {
    TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> shards, ChooseShards());
    TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> points, ChooseSplitPoints(pattern, shards.size()));
    TERRANE_RETURN_IF_ERROR(
        node_.Read([&](const State& state) { return LayOutChunks(state, record_.zones(), points, shards, &target); }));
  }
  TERRANE_RETURN_IF_ERROR(AddSchema(carrier_, &target));
  return Advance(v1::Resharding::CREATING, std::move(target));
}

absl::Status ReshardStep::AddSchema(const v1::Collection& source,
                                    v1::MetadataCommand::AdvanceResharding* advance) const {
  TERRANE_ASSIGN_OR_RETURN(const auto pattern, document::ShardKeyPattern::Parse(record_.new_key()));
  if (const auto index = IdIndexOfTarget(source, pattern); index && node_.CheckLevel(kVersion02Level).ok()) {
    TERRANE_ASSIGN_OR_RETURN(*advance->mutable_id_index(), CompleteIndex(*index, LibrariesOfCluster(node_)));
  }
  if (node_.CheckLevel(kVersion03Level).ok()) advance->set_schema_revision(source.schema_revision());
  return absl::OkStatus();
}

absl::StatusOr<std::string> ReshardStep::FollowSchema() {
  constexpr std::chrono::milliseconds kBetweenLooksAtSource(100);
  if (!node_.CheckLevel(kVersion03Level).ok()) return "";
  v1::Collection source;
  const absl::Status at_rest = node_.Read([&](const State& state) {
    const State::CollectionEntry* const entry = state.FindCollection(CollectionId(record_.source()));
    if (entry != nullptr) source = entry->record;
    return CheckIsAtRest(state, source);
  });
  if (source.schema_revision() == record_.schema_revision()) return "";
  if (!at_rest.ok()) {
    TERRANE_RETURN_IF_ERROR(calls_.Sleep(kBetweenLooksAtSource));
    return std::string(MessageOf(at_rest));
  }
  v1::MetadataCommand::AdvanceResharding schema;
  TERRANE_RETURN_IF_ERROR(AddSchema(source, &schema));
  TERRANE_RETURN_IF_ERROR(Advance(v1::Resharding::CATCHING_UP, std::move(schema)));
  record_.set_schema_revision(source.schema_revision());
  return "";
}

absl::StatusOr<std::vector<std::string>> ReshardStep::ChooseShards() {
  std::vector<std::string> shards(record_.shards().begin(), record_.shards().end());
  TERRANE_RETURN_IF_ERROR(node_.Read([&](const State& state) {
    if (shards.empty() && record_.kind() == v1::UNSHARD) {
      const v1::Shard* const home = state.FindShard(state.HomeOfDatabase(DatabaseOf(carrier_.name())));
      if (home != nullptr && !home->has_drain()) shards.push_back(home->name());
    }
    return CheckPlacesOfResharding(state, record_);
  }));
  if (shards.empty()) return ShardsForChunks(node_, Soon());
  return shards;
}

absl::StatusOr<std::vector<std::string>> ReshardStep::ChooseSplitPoints(const document::ShardKeyPattern& pattern,
                                                                        size_t shards) {
  if (record_.kind() == v1::UNSHARD) return std::vector<std::string>();
  if (pattern.is_spread() && record_.split_points().empty()) {
    // A search without the key reads each copy by itself, so each shard gets one. The balancer splits large ones.
    std::vector<std::string> points = pattern.InitialSplitPoints(static_cast<int>(shards));
    // At the switch, the digest of this chunk shows whether there are arrays.
    if (pattern.is_spread_by_field()) points.insert(points.begin(), document::KeysOfArrays().max.value_or(""));
    return points;
  }
  if (pattern.hashed() || !record_.split_points().empty())
    return SplitPoints(record_.chunks(), record_.split_points(), pattern, shards);
  TERRANE_ASSIGN_OR_RETURN(std::vector<std::string> keys, SampleKeys());
  const int for_each_shard = record_.kind() == v1::SPREAD ? 1 : kChunksPerShard;
  const int wanted = record_.chunks() > 0 ? record_.chunks() : static_cast<int>(shards) * for_each_shard;
  return SplitPointsOfSample(std::move(keys), wanted);
}

absl::StatusOr<std::vector<std::string>> ReshardStep::SampleKeys() {
  std::vector<std::string> keys;
  v1::ReadRekeyedRequest request;
  request.set_kind(v1::ReadRekeyedRequest::SAMPLE);
  request.set_every(progress_.documents_total() / std::max<int64_t>(kSampledKeys, int64_t{10} * record_.chunks()));
  for (std::optional<v1::Chunk> chunk = SourceChunkFrom(""); chunk;) {
    TERRANE_RETURN_IF_ERROR(CheckStillWanted());
    TERRANE_ASSIGN_OR_RETURN(const v1::RekeyedPage page, ReadChunk(*chunk, request));
    for (const v1::Change& change : page.changes()) keys.push_back(change.shard_key());
    request.set_resume(page.resume());
    if (page.done()) chunk = chunk->range().unbounded() ? std::nullopt : SourceChunkFrom(chunk->range().max());
  }
  return keys;
}

}  // namespace terrane::metadata
