#include "metadata/health/status_report.h"

#include <grpcpp/grpcpp.h>

#include "common/disk.h"
#include "common/status.h"
#include "common/units.h"
#include "metadata/health/last_backup.h"
#include "metadata/health/node_problems.h"
#include "metadata/health/shard_warnings.h"
#include "metadata/health/slow_moves.h"
#include "metadata/levels.h"
#include "metadata/node.h"
#include "metadata/placement/copies.h"
#include "metadata/placement/survey.h"
#include "metadata/range_text.h"
#include "metadata/shard_reports.h"
#include "metadata/state/resharding.h"
#include "metadata/waiting.h"
#include "migration/coordinator.h"
#include "rpc/headers.h"
#include "rpc/status.h"
#include "rpc/unary.h"
#include "terrane/v1/metadata.grpc.pb.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::milliseconds kProbe(300);
// Longer than a failover of the shard that knows the outcome.
constexpr int64_t kStuckLockMs = 5'000;
constexpr double kLowDisk = 0.05;
// The leader hears from a healthy replica many times a second, so a longer silence is reported.
constexpr int64_t kReplicaSilenceMs = 3'000;

// Calls another node without changing anything. If the node does not lead, it answers NOT_LEADER, which also shows that
// it is reachable.
struct Probe {
  grpc::ClientContext context;
  v1::GetMigrationRequest request;
  v1::GetMigrationResponse response;
  std::unique_ptr<v1::Metadata::Stub> stub;
};

enum class Probed { kSilent, kAnswers, kForeign };

Waiting<Probed> StartProbe(rpc::ChannelPool* pool, const std::string& endpoint, const std::string& cluster) {
  auto probe = std::make_shared<Probe>();
  probe->request.set_cluster(cluster);
  probe->context.AddMetadata(rpc::kClusterKey, "");  // the handler tells a foreign node from a silent one
  probe->stub = v1::Metadata::NewStub(pool->Get(endpoint));
  probe->context.set_deadline(std::chrono::system_clock::now() + kProbe);
  Waiting<Probed> waiting;
  probe->stub->async()->GetMigration(
      &probe->context, &probe->request, &probe->response, [probe, waiting](grpc::Status status) {
        const absl::Status result = rpc::FromGrpc(status);
        if (result.ok() || rpc::DetailOf(result).has_value()) {
          waiting.Set(Probed::kAnswers);
        } else {
          waiting.Set(absl::IsFailedPrecondition(result) ? Probed::kForeign : Probed::kSilent);
        }
      });
  return waiting;
}

void AddMetadataNodes(Node& node, rpc::ChannelPool* pool, NodeProblems* nodes, v1::StatusResponse* response) {
  std::vector<std::pair<size_t, Waiting<Probed>>> probes;
  const std::vector<replication::MemberStatus> members = node.Members();
  for (size_t i = 0; i < members.size(); ++i) {
    auto* info = response->add_metadata();
    info->set_replica_id(members[i].replica.value());
    info->set_endpoint(members[i].address);
    info->set_learner(!members[i].voter);
    info->set_feature_level(members[i].feature_level);
    if (!members[i].held_up.empty() && members[i].silent.count() < kReplicaSilenceMs) {
      response->add_problems(StrCat("metadata node ", info->replica_id(), " at ", info->endpoint(),
                                    " applies no changes: ", members[i].held_up));
    }
    if (members[i].replica == node.options().replica) {
      info->set_leader(true);
      info->set_reachable(true);
      info->set_term(node.log().Leader().term.value());
      info->set_applied(node.log().Applied().value());
    } else {
      probes.emplace_back(i, StartProbe(pool, members[i].address, response->cluster()));
    }
  }
  const MonotonicTime until = node.clock()->Now() + 2 * kProbe;
  for (auto& [i, probe] : probes) {
    v1::MetadataNode& info = *response->mutable_metadata(static_cast<int>(i));
    const Probed probed = probe.Wait(until).value_or(Probed::kSilent);
    info.set_reachable(probed == Probed::kAnswers);
    if (info.reachable() || (probed == Probed::kSilent && nodes->TakeSilent("", info.replica_id()))) continue;
    response->add_problems(
        StrCat("metadata node ", info.replica_id(), " at ", info.endpoint(),
               probed == Probed::kSilent
                   ? " does not answer"
                   : " is missing: a node of another cluster has its address. Keep applications away from it"));
  }
  int voters = 0;
  int reachable = 0;
  for (const auto& info : response->metadata()) {
    voters += info.learner() ? 0 : 1;
    reachable += info.reachable() && !info.learner() ? 1 : 0;
  }
  const int more = reachable - (voters / 2 + 1);
  if (voters > 1 && more == 0 && !nodes->TakeLastMajority("")) {
    response->add_problems("no further metadata node may fail: exactly a majority answers");
  }
}

// Asks the replicas of a shard that does not report, whether they know why.
void AskSilentShard(rpc::ChannelPool* pool, const v1::Shard& shard, v1::StatusResponse* response) {
  for (const ReplicaAnswer& answer : AskReplicas(pool, shard, kProbe)) {
    if (!answer.report || answer.report->problem().empty()) continue;
    response->add_problems(StrCat("replica ", answer.replica.replica_id(), " of shard ", shard.name(), " at ",
                                  answer.replica.endpoint(), " waits: ", answer.report->problem()));
  }
}

void CheckReplicas(const std::string& shard, const v1::ShardStatistics& statistics, NodeProblems* nodes,
                   v1::StatusResponse* response) {
  int voters = 0;
  int answering = 0;
  for (const v1::ReplicaStatus& replica : statistics.replicas()) {
    const bool answers = replica.leader() || replica.silent_ms() < kReplicaSilenceMs;
    voters += replica.learner() ? 0 : 1;
    answering += !replica.learner() && answers ? 1 : 0;
    if (answers && !replica.held_up().empty()) {
      response->add_problems(StrCat("replica ", replica.replica_id(), " of shard ", shard, " at ", replica.endpoint(),
                                    " applies no changes: ", replica.held_up()));
    }
    if (!answers && !nodes->TakeSilent(shard, replica.replica_id())) {
      response->add_problems(StrCat("replica ", replica.replica_id(), " of shard ", shard, " at ", replica.endpoint(),
                                    " has not been heard of for ", replica.silent_ms() / 1000, " s"));
    }
  }
  if (voters > 1 && answering == voters / 2 + 1 && !nodes->TakeLastMajority(shard)) {
    response->add_problems(
        StrCat("no further replica of shard ", shard, " may fail: exactly a majority of its voters answers"));
  }
}

void CheckDisk(const std::string& shard, const v1::ShardStatistics& statistics, v1::StatusResponse* response) {
  const int64_t total = statistics.disk_total_bytes();
  const int64_t free = statistics.disk_free_bytes();
  if (total == 0) return;  // unknown
  const int64_t reserve = statistics.disk_reserve_bytes() > 0
                              ? statistics.disk_reserve_bytes()
                              : static_cast<int64_t>(DefaultDiskReserve(static_cast<uint64_t>(total)));
  const auto low = static_cast<int64_t>(kLowDisk * static_cast<double>(total));
  if (free < reserve) {
    response->add_problems(StrCat("shard ", shard, " refuses writes: ", FormatBytes(free),
                                  " of its disk are free, and ", FormatBytes(reserve),
                                  " are kept in reserve (--disk-reserve). Make room, or move chunks to another shard"));
  } else if (free < std::max(low, reserve + reserve / 4)) {
    response->add_problems(StrCat("shard ", shard, " has only ", FormatBytes(free),
                                  " of disk left, and refuses writes below ", FormatBytes(reserve),
                                  ". Make room, or move chunks to another shard"));
  }
}

void CheckShard(const v1::Shard& shard, const ShardRegistry& registry, rpc::ChannelPool* pool, MonotonicTime now,
                NodeProblems* nodes, v1::StatusResponse* response) {
  const auto silence = std::chrono::duration_cast<std::chrono::seconds>(now - registry.SilentSince(shard.name()));
  const std::optional<ShardRegistry::Report> report = registry.Find(shard.name());
  if (silence >= kShardSilence) {
    // With more replicas, it takes more than one node to silence a shard.
    if (shard.replicas_size() > 1 || !nodes->TakeSilent(shard.name(), shard.replicas(0).replica_id()))
      response->add_problems(StrCat("shard ", shard.name(), " has been silent for ", silence.count(), " s",
                                    report ? "" : ", for as long as this metadata leader is listening"));
    AskSilentShard(pool, shard, response);
  }
  if (!report) return;
  const auto& statistics = report->statistics;
  if (silence < kShardSilence) CheckReplicas(shard.name(), statistics, nodes, response);
  CheckDisk(shard.name(), statistics, response);
  if (statistics.oldest_lock_ms() >= kStuckLockMs) {
    response->add_problems(StrCat("a transaction has locked documents on shard ", shard.name(), " for ",
                                  statistics.oldest_lock_ms() / 1000,
                                  " s. The lock ends when the transaction's other shards answer"));
  }
}

void CheckMoves(Node& node, const migration::Coordinator& coordinator, v1::StatusResponse* response) {
  for (const auto& record : response->active_migrations()) {
    const WallTime now = node.clock()->Wall();
    std::optional<WallTime> last_progress;
    if (const auto seen = coordinator.LastProgress(MigrationId(record.id())))
      last_progress = now - std::chrono::duration_cast<WallTime>(node.clock()->Now() - *seen);
    ReportSlowMove(record, now, last_progress, response);
  }
}

// The levels of all processes. Names those that cannot read what the cluster may write.
void AddLevels(const Node& node, v1::StatusResponse* response) {
  const std::vector<ProcessLevel> processes = LevelsOfProcesses(node);
  response->set_possible_level(PossibleLevel(processes, response->feature_level()));
  for (v1::ProxyInfo& proxy : node.proxies().List()) *response->add_proxies() = std::move(proxy);
  for (const ProcessLevel& process : processes) {
    if (process.level == 0 || process.level >= response->feature_level()) continue;
    response->add_problems(StrCat(process.name, " runs an older version, which knows feature level ", process.level,
                                  "; the cluster uses level ", response->feature_level(), ": start a newer version"));
  }
}

}  // namespace

absl::StatusOr<v1::StatusResponse> MakeStatusReport(Node& node, const migration::Coordinator& coordinator,
                                                    rpc::ChannelPool* pool,
                                                    const std::vector<std::string>& planner_warnings,
                                                    MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(node.Barrier(deadline));
  v1::StatusResponse response;
  std::map<std::string, int64_t> chunks;  // from the map, which is newer than the heartbeats
  node.Read([&](const State& state) {
    chunks = state.ChunksOfShards();
    response.set_cluster(state.cluster());
    response.set_revision(state.revision().value());
    response.set_chunks(static_cast<int64_t>(state.chunk_count()));
    response.set_feature_level(state.feature_level());
    response.set_copies(WantedCopies(state));
    for (std::string& warning : WarningsAboutCopies(state)) response.add_warnings(std::move(warning));
    for (const auto& [name, shard] : state.shards()) *response.add_shards() = shard;
    for (const auto& [id, record] : state.migrations()) {
      if (migration::IsEnded(migration::StageOf(record))) continue;
      v1::Migration& active = *response.add_active_migrations();
      active = record;
      const auto* entry = state.FindCollection(CollectionId(record.collection_id()));
      if (entry != nullptr) WriteRangeText(entry->record, &active);
    }
    for (const auto& [name, shard] : state.removed_shards()) response.add_removed_shards(name);
    if (!state.lost_chunks().empty()) {
      response.add_problems(StrCat(state.lost_chunks().size(), " chunks of a removed shard wait for ",
                                   state.lost_chunks().begin()->second.heir(), " to take them over"));
    }
    if (const std::optional<v1::LastBackup> backup = LastBackupOf(state, node.clock()->Wall())) {
      *response.mutable_last_backup() = *backup;
      if (std::string warning = WarningAboutBackup(state, *backup); !warning.empty())
        response.add_warnings(std::move(warning));
    }
    for (const State::CollectionEntry* unsettled : state.UnsettledCollections()) {
      const State::CollectionEntry& entry = *unsettled;
      if (IsBeingResharded(entry.record) && entry.record.resharding().stopped()) {
        response.add_warnings(StrCat("the resharding of ", entry.record.name(), " is stopped. Its shards keep all ",
                                     "their changes, and its chunks do not move, until it is resumed or cancelled"));
      }
      if (KeepsOldDocuments(entry.record)) {
        response.add_warnings(StrCat("the totals include the old copy of ", entry.record.name(),
                                     ", which its resharding keeps for a while (terrane collection reshard ",
                                     entry.record.name(), " --finish)"));
      }
      if (entry.record.state() == v1::Collection::CREATING && !IsBeingFilled(entry.record)) {
        response.add_problems(StrCat("collection ", entry.record.name(),
                                     " is not usable yet: its shards have not all confirmed their chunks"));
      }
    }
  });
  if (response.shards().empty()) response.add_problems("no shard has registered: nothing can be stored");
  NodeProblems nodes(SurveyNodes(node), response.copies());
  AddMetadataNodes(node, pool, &nodes, &response);
  const MonotonicTime now = node.clock()->Now();
  const balancer::Policy policy = PolicyOf(node);
  response.set_balancer(policy.Describe(node.clock()->Wall()));
  for (auto& shard : *response.mutable_shards()) {
    CheckShard(shard, node.registry(), pool, now, &nodes, &response);
    node.registry().Describe(&shard);
    shard.mutable_statistics()->set_chunks(chunks[shard.name()]);
    for (std::string& warning : WarningsAbout(shard, policy)) response.add_warnings(std::move(warning));
    response.set_documents(response.documents() + shard.statistics().documents());
    response.set_bytes(response.bytes() + shard.statistics().document_bytes());
  }
  nodes.AddTo(&response);
  response.mutable_warnings()->Add(planner_warnings.begin(), planner_warnings.end());
  CheckMoves(node, coordinator, &response);
  AddLevels(node, &response);
  return response;
}

}  // namespace terrane::metadata
