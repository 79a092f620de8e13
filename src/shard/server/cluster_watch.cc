#include "shard/server/cluster_watch.h"

#include <unistd.h>

#include <csignal>

#include "common/runtime/end_refused.h"
#include "common/runtime/logging.h"

namespace terrane::shard {
namespace {

void AddReplica(ReplicaId replica, const std::string& endpoint, Attendance::Options* options) {
  v1::ShardReplica* added = options->registration.add_replicas();
  added->set_replica_id(replica.value());
  added->set_endpoint(endpoint);
}

Attendance::Options AttendanceOptions(const ClusterWatch::Options& watch) {
  const ShardServerOptions* const server = watch.server;
  Attendance::Options options;
  options.endpoint = watch.endpoint;
  options.registration.set_cluster(watch.cluster);
  options.registration.set_shard(server->shard);
  options.registration.set_replica_id(server->replica.value());
  options.registration.set_failure_domain(server->failure_domain);
  options.replica = server->replica;
  options.cluster_clock = watch.clock;
  if (server->join) {
    // The group's leader reports the new replica once it has added it.
  } else if (server->members.size() > 1) {
    for (const replication::Member& member : server->members) AddReplica(member.replica, member.address, &options);
  } else {
    AddReplica(server->replica, options.endpoint, &options);
  }
  options.on_cluster = watch.on_cluster;
  options.on_admitted = [core = watch.core] { core->proposer->SetAdmitted(true); };
  options.on_metadata = watch.on_metadata;
  options.on_refused = [server](const absl::Status& why) {
    if (server->on_refused && server->on_refused(why)) return;
    EndRefused("shard", "the metadata service refuses this replica", why);
  };
  options.on_removed = [server](const absl::Status& why) {
    if (server->on_refused && server->on_refused(why)) return;
    if (server->listener == nullptr) EndRefused("shard", "this replica stops serving", why);
    // The node's proxy finishes the requests of its clients first.
    LogError("shard", "this node stops", {{"status", why}});
    kill(getpid(), SIGTERM);
  };
  return options;
}

}  // namespace

void ClusterWatch::Start(const Options& options) {
  others_ = options.others;
  outcomes_ = std::make_unique<OutcomeWatch>(options.core, options.outcome_metadata);
  running_outcomes_ = outcomes_.get();
  doubts_ = std::make_unique<DoubtWatch>(options.core, others_);
  history_keeper_ = std::make_unique<HistoryKeeper>(options.core, options.server->replica, others_);
  running_history_keeper_ = history_keeper_.get();
  attendance_ =
      std::make_unique<Attendance>(options.core, options.metadata, options.statistics, AttendanceOptions(options));
  running_attendance_ = attendance_.get();
}

void ClusterWatch::Stop() {
  attendance_->Stop();
  outcomes_->Stop();
  others_->Cancel();
  doubts_->Stop();
  history_keeper_->Stop();
}

void ClusterWatch::SendHeartbeat() {
  if (Attendance* attendance = running_attendance_.load()) attendance->Poke();
}

void ClusterWatch::AskForOutcomes() {
  if (OutcomeWatch* outcomes = running_outcomes_.load()) outcomes->Poke();
}

void ClusterWatch::OnHistoryWanted() {
  if (HistoryKeeper* keeper = running_history_keeper_.load()) keeper->OnWanted();
}

void ClusterWatch::OnHistoryCrowded() {
  if (HistoryKeeper* keeper = running_history_keeper_.load()) keeper->OnCrowded();
}

std::string ClusterWatch::Waiting() const {
  const Attendance* attendance = running_attendance_.load();
  return attendance == nullptr ? std::string() : attendance->Waiting();
}

}  // namespace terrane::shard
