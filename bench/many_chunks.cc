// The section `many-chunks`. Only the metadata service and the proxy know these chunks; no shard stores them.
#include "client/client.h"
#include "cluster/routing/chunk_map.h"
#include "common/base/histogram.h"
#include "common/base/random.h"
#include "common/base/status.h"
#include "common/base/units.h"
#include "document/builder.h"
#include "document/shard_key.h"
#include "metadata/state/snapshot_file.h"
#include "metadata/state/state.h"
#include "probe.h"
#include "process_usage.h"
#include "sections.h"
#include "terrane/v1/backup.pb.h"

namespace terrane::bench {
namespace {

constexpr char kManyChunks[] = "many chunks";
constexpr int kManyShards = 2000;

template <typename Work>
double SecondsFor(Work work) {
  const auto began = std::chrono::steady_clock::now();
  work();
  return std::chrono::duration<double>(std::chrono::steady_clock::now() - began).count();
}

absl::StatusOr<metadata::Applied> Carry(metadata::State* state, const v1::MetadataCommand& command) {
  metadata::Applied applied = state->Apply(command);
  if (applied.result.code() != 0) return Internal(applied.result.message());
  return applied;
}

// Returns the id of the collection. The further shards have the address of the real one.
absl::StatusOr<CollectionId> AddManyChunks(metadata::State* state, int chunks, const std::string& endpoint) {
  v1::MetadataCommand command;
  v1::MetadataCommand::CreateCollection create;
  for (int i = 0; i < kManyShards; ++i) {
    command.mutable_register_shard()->set_name(StrCat("many", i));
    command.mutable_register_shard()->clear_replicas();
    v1::ShardReplica& replica = *command.mutable_register_shard()->add_replicas();
    replica.set_replica_id(1);
    replica.set_endpoint(endpoint);
    TERRANE_RETURN_IF_ERROR(Carry(state, command).status());
    create.add_shards(command.register_shard().name());
  }
  const document::ShardKeyPattern hashed;
  create.set_name("bench.many");
  create.set_shard_key(hashed.spec());
  for (std::string& point : hashed.InitialSplitPoints(chunks)) create.add_split_points(std::move(point));
  *command.mutable_create_collection() = std::move(create);
  TERRANE_ASSIGN_OR_RETURN(const metadata::Applied created, Carry(state, command));
  command.mutable_collection_ready()->set_collection_id(created.result.collection().id());
  TERRANE_RETURN_IF_ERROR(Carry(state, command).status());
  return CollectionId(created.result.collection().id());
}

// Lookups of random keys, and splits, with the code of both services.
absl::Status MeasureRoutes(metadata::State* state, CollectionId id, Table* table) {
  std::shared_ptr<const routing::ChunkMap> map = routing::ChunkMap().With(state->Routes());
  Random random(1);
  std::vector<std::string> keys(1'000'000);
  for (std::string& key : keys) key = random.Bytes(document::kHashBytes);
  uint64_t in_proxy = 0;
  uint64_t in_state = 0;
  const double proxy = SecondsFor([&] {
    for (const std::string& key : keys) in_proxy += map->Find(id, key)->copy.value();
  });
  const double meta = SecondsFor([&] {
    for (const std::string& key : keys) in_state += state->FindChunk(id, key)->copy_id();
  });
  if (in_proxy != in_state) return Internal("the proxy finds other chunks than the metadata service");
  table->Add({kManyChunks, "lookup, proxy", proxy, "us", 1, "target", "mean of random keys"});
  table->Add({kManyChunks, "lookup, metadata", meta, "us", 1, "target", "only admin commands use it"});
  Histogram in_state_ns;
  Histogram in_proxy_ns;
  for (size_t i = 0; i < 2000; ++i) {
    v1::MetadataCommand command;
    command.mutable_split_chunk()->set_collection_id(id.value());
    *command.mutable_split_chunk()->mutable_range() = state->FindChunk(id, keys[i])->range();
    command.mutable_split_chunk()->set_at(keys[i]);
    command.mutable_split_chunk()->set_expected_token(1);
    absl::StatusOr<metadata::Applied> applied;
    in_state_ns.Record(static_cast<uint64_t>(1e9 * SecondsFor([&] { applied = Carry(state, command); })));
    TERRANE_RETURN_IF_ERROR(applied.status());
    in_proxy_ns.Record(static_cast<uint64_t>(1e9 * SecondsFor([&] { map = map->With(applied->delta); })));
  }
  table->Add({kManyChunks, "split p99, metadata", static_cast<double>(in_state_ns.Percentile(0.99)) / 1e6, "ms", 1,
              "target", ""});
  table->Add({kManyChunks, "split p99, proxy", static_cast<double>(in_proxy_ns.Percentile(0.99)) / 1e6, "ms", 1,
              "target", ""});
  return absl::OkStatus();
}

// Gives a stopped metadata node a snapshot from before its log.
absl::Status PlantChunks(const std::filesystem::path& file, int chunks, const std::string& endpoint, Table* table) {
  metadata::State state;
  TERRANE_ASSIGN_OR_RETURN(const CollectionId id, AddManyChunks(&state, chunks, endpoint));
  TERRANE_RETURN_IF_ERROR(MeasureRoutes(&state, id, table));
  absl::Status written;
  const double seconds = SecondsFor([&] {
    written = metadata::WriteSnapshotFile(file, {Position(0), state.ToProto()});
  });
  table->Add(
      {kManyChunks, "snapshot", seconds, "s", std::nullopt, "",
       StrCat(state.chunk_count(), " chunks, ", FormatBytes(static_cast<int64_t>(std::filesystem::file_size(file))))});
  return written;
}

// The three nodes get the same snapshot. Returns when the proxy has all routes.
absl::StatusOr<std::unique_ptr<client::Client>> GiveChunksToThreeNodes(local_cluster::LocalCluster& cluster,
                                                                       int chunks) {
  TERRANE_ASSIGN_OR_RETURN(const local_cluster::ProcessInfo shard, cluster.Process("s1-a"));
  metadata::State state;
  TERRANE_RETURN_IF_ERROR(AddManyChunks(&state, chunks, shard.process.endpoint).status());
  for (const char* name : {"p1", "m1", "m2", "m3"}) TERRANE_RETURN_IF_ERROR(cluster.StopProcess(name).status());
  for (const char* name : {"m1", "m2", "m3"}) {
    TERRANE_RETURN_IF_ERROR(metadata::WriteSnapshotFile(
        cluster.directory() / name / "data/state" / metadata::kSnapshotFileName, {Position(0), state.ToProto()}));
  }
  for (const char* name : {"m1", "m2", "m3", "p1"}) TERRANE_RETURN_IF_ERROR(cluster.StartProcess(name));
  TERRANE_ASSIGN_OR_RETURN(auto client, client::Client::Connect({.proxies = cluster.ProxyEndpoints(),
                                                                 .deadline = std::chrono::seconds(60)}));
  v1::RestoreCollectionRequest create;  // this request can name the only real shard
  v1::CreateCollectionResponse created;
  create.set_name("bench.real");
  create.set_shard_key(document::ShardKeyPattern().spec());
  create.add_chunks()->set_shard("s1");
  TERRANE_RETURN_IF_ERROR(client->Administer(create, &created));
  TERRANE_RETURN_IF_ERROR(client->Count("bench.real").status());
  return client;
}

// Kills the leader while one client inserts and another one changes a setting.
absl::Status MeasureFailovers(const BenchOptions& options, int chunks, Table* table) {
  TERRANE_ASSIGN_OR_RETURN(const auto cluster, StartCluster(options, "many-chunks-3", 1, {}, /*metadata=*/3));
  TERRANE_ASSIGN_OR_RETURN(const auto client, GiveChunksToThreeNodes(*cluster, chunks));
  TERRANE_ASSIGN_OR_RETURN(const v1::StatusResponse before, client->Status());
  Probe writes([&](int64_t) { return client->Insert("bench.real", {document::Builder().Finish()}).status(); });
  Probe commands([&](int64_t) { return client->SetSetting("migration.moves_per_shard", ""); });
  const int kills = options.quick ? 1 : 5;
  for (int kill = 0; kill < kills; ++kill) {
    TERRANE_ASSIGN_OR_RETURN(const v1::StatusResponse status, client->Status());
    const auto leader = std::ranges::find_if(status.metadata(), &v1::MetadataNode::leader);
    if (leader == status.metadata().end()) return Internal("no metadata node leads");
    const std::string name = StrCat("m", leader->replica_id());
    TERRANE_RETURN_IF_ERROR(cluster->Kill(name));
    v1::SplitChunkRequest split;
    split.set_collection("bench.real");
    split.set_at(std::string(document::kHashBytes, static_cast<char>(kill + 1)));
    split.set_key(split.at());
    TERRANE_RETURN_IF_ERROR(client->Status().status());  // a split is not repeated, so it must find the new leader
    TERRANE_RETURN_IF_ERROR(client->SplitChunk(split).status());
    TERRANE_RETURN_IF_ERROR(cluster->StartProcess(name));
  }
  TERRANE_RETURN_IF_ERROR(Annotate(writes.status(), "a write during a failover"));
  TERRANE_RETURN_IF_ERROR(Annotate(commands.status(), "a command during a failover"));
  const int64_t acknowledged = writes.operations();
  TERRANE_ASSIGN_OR_RETURN(const int64_t stored, client->Count("bench.real"));
  TERRANE_ASSIGN_OR_RETURN(const v1::StatusResponse after, client->Status());
  if (stored < acknowledged || after.chunks() != before.chunks() + kills) return Internal("writes or chunks are lost");
  const std::string note =
      StrCat(kills, " kills of the leader of 3, ", after.chunks(), " chunks, ", acknowledged, " writes, no error");
  table->Add({kManyChunks, "failover, longest command", static_cast<double>(commands.Take()) / 1000, "ms", std::nullopt,
              "", note});
  table->Add(
      {kManyChunks, "failover, longest write", static_cast<double>(writes.Take()) / 1000, "ms", std::nullopt, "", ""});
  return absl::OkStatus();
}

absl::Status MeasureOneNode(const BenchOptions& options, int chunks, Table* table) {
  TERRANE_ASSIGN_OR_RETURN(const auto cluster, StartCluster(options, "many-chunks", 1));

  TERRANE_ASSIGN_OR_RETURN(const local_cluster::ProcessInfo shard, cluster->Process("s1-a"));
  for (const char* name : {"p1", "m1"}) TERRANE_RETURN_IF_ERROR(cluster->StopProcess(name).status());
  TERRANE_RETURN_IF_ERROR(PlantChunks(cluster->directory() / "m1/data/state" / metadata::kSnapshotFileName, chunks,
                                      shard.process.endpoint, table));
  absl::Status status;
  const double meta = SecondsFor([&] { status = cluster->StartProcess("m1"); });
  TERRANE_RETURN_IF_ERROR(status);
  table->Add({kManyChunks, "start, metadata", meta, "s", std::nullopt, "", ""});
  TERRANE_ASSIGN_OR_RETURN(const auto client, client::Client::Connect({.proxies = cluster->ProxyEndpoints(),
                                                                       .deadline = std::chrono::seconds(60)}));
  const double proxy = SecondsFor([&] {
    status = cluster->StartProcess("p1");
    // The proxy says that a collection does not exist only when it has all routes.
    if (status.ok()) status = client->FindOne("bench.none", "").status();
    if (absl::IsNotFound(status)) status = absl::OkStatus();
  });
  TERRANE_RETURN_IF_ERROR(status);
  table->Add({kManyChunks, "start, proxy", proxy, "s", std::nullopt, "", "until its first answer"});
  for (const auto& [name, role] : {std::pair("m1", "metadata"), std::pair("p1", "proxy")}) {
    TERRANE_ASSIGN_OR_RETURN(const local_cluster::ProcessInfo info, cluster->Process(name));
    table->Add({kManyChunks, StrCat("memory, ", role), UsageOf(info.process.process.pid).resident_mb, "MB",
                std::nullopt, "", "right after the start"});
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status BenchManyChunks(const BenchOptions& options, Table* table) {
  const int chunks = options.quick ? 50'000 : 1'000'000;
  TERRANE_RETURN_IF_ERROR(MeasureOneNode(options, chunks, table));
  return MeasureFailovers(options, chunks, table);
}

}  // namespace terrane::bench
