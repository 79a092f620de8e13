#include "metadata/health/status_report.h"

#include "common/base/disk.h"
#include "common/base/status.h"
#include "common/base/units.h"
#include "common/limits/request_settings.h"
#include "metadata/catalog/step_keeper.h"
#include "metadata/health/failed_proofs.h"
#include "metadata/health/group_problems.h"
#include "metadata/health/last_backup.h"
#include "metadata/health/loss_report.h"
#include "metadata/health/node_problems.h"
#include "metadata/health/shard_warnings.h"
#include "metadata/health/slow_moves.h"
#include "metadata/levels.h"
#include "metadata/node.h"
#include "metadata/placement/copies.h"
#include "metadata/placement/survey.h"
#include "metadata/range_text.h"
#include "metadata/state/resharding.h"
#include "migration/coordinator.h"

namespace terrane::metadata {
namespace {

// Longer than a failover of the shard that knows the outcome.
constexpr int64_t kStuckLockMs = 5'000;
constexpr double kLowDisk = 0.05;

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

void CheckShard(const v1::Shard& shard, const ShardRegistry& registry, v1::StatusResponse* response) {
  const std::optional<ShardRegistry::Report> report = registry.Find(shard.name());
  if (!report) return;
  const auto& statistics = report->statistics;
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

v1::StatusResponse MakeStatusReport(Node& node, const migration::Coordinator& coordinator, const HealthWatch& watch,
                                    rpc::ChannelPool* pool, const std::vector<std::string>& planner_warnings) {
  v1::StatusResponse response;
  std::map<std::string, int64_t> chunks;  // from the map, which is newer than the heartbeats
  node.Read([&](const State& state) {
    chunks = state.ChunksOfShards();
    response.set_cluster(state.cluster());
    response.set_revision(state.revision().value());
    response.set_chunks(static_cast<int64_t>(state.chunk_count()));
    response.set_feature_level(state.feature_level());
    response.set_copies(WantedCopies(state));
    if (!state.Setting(kWriteLocksSetting).empty()) response.add_warnings(kWritesAreLocked);
    WarnOfSteps(state, &response);
    if (std::string warning = WarningAboutProofs(state, node.clock()->Wall()); !warning.empty())
      response.add_warnings(std::move(warning));
    for (std::string& warning : WarningsAboutCopies(state)) response.add_warnings(std::move(warning));
    for (const auto& [name, shard] : state.shards()) *response.add_shards() = shard;
    for (const auto& [id, record] : state.migrations()) {
      if (migration::IsEnded(migration::StageOf(record)) || state.WaitsInBatch(record)) continue;
      v1::Migration& active = *response.add_active_migrations();
      active = record;
      const auto* entry = state.FindCollection(CollectionId(record.collection_id()));
      if (entry != nullptr) WriteRangeText(entry->record, &active);
    }
    for (const auto& [name, shard] : state.removed_shards()) response.add_removed_shards(name);
    ReportLosses(state, &response);
    const WallTime wall = node.clock()->Wall();
    if (const std::optional<v1::LastBackup> backup = LastBackupOf(state, wall))
      *response.mutable_last_backup() = *backup;
    for (v1::LastBackup& backup : ContinuousBackupsOf(state, wall)) response.add_continuous_backups()->Swap(&backup);
    for (std::string& warning : WarningsAboutBackups(state, wall)) response.add_warnings(std::move(warning));
    for (const auto& [place, archive] : state.archives()) {
      if (const std::string gap = node.backup_leases().ConditionOf(archive, node.clock()->Now()).gap; !gap.empty())
        response.add_warnings(StrCat("the backup in ", place, " has a gap ", gap));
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
      // That is normal for a moment. A shard that does not answer is a problem of its own.
      if (entry.record.state() == v1::Collection::CREATING && !IsBeingFilled(entry.record)) {
        response.add_warnings(StrCat("collection ", entry.record.name(),
                                     " is not usable yet: its shards have not all confirmed their chunks"));
      }
    }
  });
  if (response.shards().empty()) {
    const absl::Status has_data = node.epoch_guard().CheckHasData();
    response.add_problems(has_data.ok() ? "no shard has registered: nothing can be stored"
                                        : std::string(MessageOf(has_data)));
  }
  NodeProblems nodes(SurveyNodes(node), response.copies());
  CheckGroups(node, watch, pool, &nodes, &response);
  const balancer::Policy policy = PolicyOf(node);
  response.set_balancer(policy.Describe(node.clock()->Wall()));
  for (auto& shard : *response.mutable_shards()) {
    CheckShard(shard, node.registry(), &response);
    node.registry().Describe(&shard);
    shard.mutable_statistics()->set_chunks(chunks[shard.name()]);
    for (std::string& warning : WarningsAbout(shard, policy)) response.add_warnings(std::move(warning));
    response.set_documents(response.documents() + shard.statistics().documents());
    response.set_bytes(response.bytes() + shard.statistics().document_bytes());
  }
  node.Read([&response](const State& state) { OfferOldCopies(state, &response); });
  nodes.AddTo(&response);
  response.mutable_warnings()->Add(planner_warnings.begin(), planner_warnings.end());
  CheckMoves(node, coordinator, &response);
  AddLevels(node, &response);
  return response;
}

int64_t UnavailableChunks(Node& node, const v1::StatusResponse& report) {
  int64_t chunks = node.Read([](const State& state) { return std::ssize(state.lost_chunks()); });
  for (const v1::Shard& shard : report.shards()) {
    if (node.clock()->Now() - node.registry().SilentSince(shard.name()) >= kShardSilence)
      chunks += shard.statistics().chunks();
  }
  return chunks;
}

}  // namespace terrane::metadata
