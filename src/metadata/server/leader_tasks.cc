#include "metadata/server/leader_tasks.h"

#include <algorithm>

#include "cluster/access/login_mode.h"
#include "common/base/random.h"
#include "common/limits/certificate_setting.h"
#include "common/limits/compatibility.h"
#include "common/runtime/logging.h"
#include "metadata/balancer/policy.h"
#include "metadata/catalog/index_backend.h"
#include "metadata/node_planner/policy.h"

namespace terrane::metadata {
namespace {

void CreateFirstAdmin(Node& node, Term term, const std::function<void()>& then) {
  v1::MetadataCommand create;
  *create.mutable_create_user()->mutable_user() = *node.options().first_admin;
  node.Propose(term, std::move(create), [then](const absl::StatusOr<v1::CommandResult>& created) {
    if (created.ok()) return then();
    LogWarn("metadata", "could not create the first administrator", {{"status", created.status()}});
  });
}

// A forced recovery changes the members, and leaves one voter.
bool MayHaveRecovered(const v1::Shard& shard) {
  return shard.configuration() > 1 && std::ranges::count(shard.replicas(), false, &v1::ShardReplica::learner) == 1;
}

}  // namespace

void LeaderTasks::OnApplied(const std::vector<Applied>& applied) {
  std::vector<uint64_t> migrations;
  std::vector<uint32_t> collections;
  bool settings = false;
  for (const Applied& one : applied) {
    if (const std::optional<Term> term = one.rebuilt ? term_ : std::nullopt) {
      OnLeaderStop(*term);
      OnLeaderStart(*term);
    }
    migrations.insert(migrations.end(), one.migrations.begin(), one.migrations.end());
    collections.insert(collections.end(), one.collections.begin(), one.collections.end());
    settings |= one.settings;
    for (const v1::Shard& shard : one.delta.shards()) {
      if (MayHaveRecovered(shard)) backend_.indexes().TellAgain(shard.name());
    }
  }
  if (!collections.empty()) backend_.Changed(std::move(collections));
  if (!migrations.empty()) backend_.MovesChanged();
  if (!migrations.empty()) coordinator_.RecordsChanged(std::move(migrations));
  if (settings) coordinator_.SettingsChanged();
}

// The id comes last: after a crash in between, the next leader does everything again.
void LeaderTasks::BeginCluster(Term term) {
  v1::MetadataCommand raise;
  raise.mutable_raise_level()->set_level(node_.options().feature_level);
  const std::optional<v1::User>& admin = node_.options().first_admin;
  node_.Propose(term, std::move(raise), [this, term, &admin](const absl::StatusOr<v1::CommandResult>& raised) {
    if (admin && raised.ok()) CreateFirstAdmin(node_, term, [this, term] { NameCluster(term); });
  });
  if (!admin) NameCluster(term);
}

void LeaderTasks::NameCluster(Term term) {
  const auto set = [&](const char* setting, const char* value) {
    v1::MetadataCommand enable;
    enable.mutable_set_setting()->set_name(setting);
    enable.mutable_set_setting()->set_value(value);
    // If it is lost, so is the next command.
    node_.Propose(term, std::move(enable), [](const absl::StatusOr<v1::CommandResult>&) {});
  };
  if (node_.options().balances_new_cluster && node_.options().feature_level >= kPlacementLevel)
    set(balancer::kEnabledSetting, "on");
  if (node_.options().feature_level >= kNodesLevel) set(node_planner::kAutomaticSetting, "on");
  if (node_.options().feature_level >= kVersion02Level) {
    set(kCertificatesSetting, kBoundCertificates);
    if (node_.options().users_like_mongod) set(access::kSha1Setting, "on");
    set(kCompatibilitySetting, kCompatibleWithMongoDb);
    set(balancer::kSpreadSetting, "on");
  }
  v1::MetadataCommand command;
  command.mutable_initialize_cluster()->set_cluster(cluster_.empty() ? NewUniqueId() : cluster_);
  node_.Propose(term, std::move(command), [](const absl::StatusOr<v1::CommandResult>& result) {
    if (!result.ok()) LogWarn("metadata", "could not give the cluster an id", {{"status", result.status()}});
  });
}

void LeaderTasks::OnLeaderStart(Term term) {
  LogInfo("metadata", "became the leader", {{"term", term}});
  term_ = term;
  if (node_.options().before_leading) node_.options().before_leading();
  HybridClock& hybrid = node_.command_times().clock();
  node_.Read([&](const State& state) {
    hybrid.ObserveOwn(std::max(state.names_known_after(), state.catalog_history().known_after()));
    if (!state.name_changes().empty()) hybrid.ObserveOwn(state.name_changes().back().hybrid_time());
    if (const auto& catalog = state.catalog_history().changes(); !catalog.empty())
      hybrid.ObserveOwn(catalog.back().hybrid_time());
    if (!state.schema_changes().empty()) hybrid.ObserveOwn(state.schema_changes().back().hybrid_time());
  });
  hybrid.RunOnFromLog();
  // The last leader may have closed times for change streams that this clock has not reached.
  RecentCommands& recent = node_.machine().recent_commands();
  recent.Forget();
  recent.AssumeBefore(hybrid);
  recent.Publish();
  // Shards send heartbeats only to the leader, so this node begins to listen now.
  node_.registry().Clear();
  node_.node_registry().Clear();
  if (node_.Read([](const State& state) { return state.cluster().empty(); })) {
    if (!node_.options().is_for_rebuild) BeginCluster(term);
  } else if (node_.options().first_admin && node_.Read([](const State& state) { return state.users().empty(); })) {
    if (node_.options().users_like_mongod) {
      CreateFirstAdmin(node_, term, [] {});
    } else {
      LogWarn("metadata",
              "admin-password-file is only for a new cluster; this one has no users until `terrane user create`");
    }
  }
  if (old_disk_ != nullptr) old_disk_->StartLeading();
  if (epochs_ != nullptr) epochs_->Poke();
  coordinator_.StartLeading(term);
  backend_.StartLeading(term);
}

void LeaderTasks::OnLeaderStop(Term term) {
  LogInfo("metadata", "no longer the leader", {{"term", term}});
  term_.reset();
  coordinator_.StopLeading();
  backend_.StopLeading();
  node_.registry().Clear();
  node_.node_registry().Clear();
  service_.CutOffWatchers();
}

}  // namespace terrane::metadata
