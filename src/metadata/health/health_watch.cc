#include "metadata/health/health_watch.h"

#include "metadata/node.h"

namespace terrane::metadata {

health::GroupViews ViewsOfMetadata(const Node& node) {
  google::protobuf::RepeatedPtrField<v1::ReplicaStatus> replicas;
  for (const replication::MemberStatus& member : node.Members()) {
    v1::ReplicaStatus& replica = *replicas.Add();
    replica.set_replica_id(member.replica.value());
    replica.set_endpoint(member.address);
    replica.set_learner(!member.voter);
    replica.set_leader(member.replica == node.options().replica);
    replica.set_applied(member.applied.value());
    replica.set_match(member.match.value());
    replica.set_silent_ms(member.silent.count());
    replica.set_lag_ms(member.lag.count());
    if (member.condition) *replica.mutable_condition() = *member.condition;
  }
  return health::ViewsOfLeader("", replicas);
}

void HealthWatch::Start() {
  loop_.Start([this] {
    while (loop_.Sleep(std::chrono::seconds(1))) {
      const std::vector<health::Ailment> present = Look();
      const MutexLock lock(mutex_);
      history_.Observe(present, node_.clock()->Now());
    }
  });
}

void HealthWatch::Stop() {
  loop_.Stop();
}

void HealthWatch::Report(const std::vector<health::Ailment>& present, v1::StatusResponse* status) const {
  const MutexLock lock(mutex_);
  history_.Report(present, status);
}

std::vector<health::Ailment> HealthWatch::Look() const {
  std::vector<health::Ailment> found;
  if (!node_.log().Leader().is_leader) return found;
  health::FindAilments(ViewsOfMetadata(node_), &found);
  std::vector<std::string> shards;
  node_.Read([&](const State& state) {
    for (const auto& [name, shard] : state.shards()) shards.push_back(name);
  });
  for (const std::string& shard : shards) {
    const std::optional<ShardRegistry::Report> report = node_.registry().Find(shard);
    if (report && node_.clock()->Now() - report->heard < kShardSilence)
      health::FindAilments(health::ViewsOfLeader(shard, report->statistics.replicas()), &found);
  }
  return found;
}

}  // namespace terrane::metadata
