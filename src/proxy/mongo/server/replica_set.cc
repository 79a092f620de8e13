#include "proxy/mongo/server/replica_set.h"

#include <algorithm>

#include "document/bytes.h"
#include "proxy/mongo/host.h"
#include "proxy/mongo/protocol/cluster_time.h"

namespace terrane::mongo {
namespace {

// With another one, old drivers could take a new primary for a stale one.
constexpr int32_t kVersionOfSet = 1;

int64_t TermOfSet(const v1::ReplicaSetView& set) {
  return static_cast<int64_t>(set.election());
}

// Tools begin change streams at this time.
Builder PresentOpTime(const Shared& shared, const v1::ReplicaSetView& set) {
  HybridClock& clock = *shared.proxy.hybrid_clock;
  return Object("ts", TimestampOf(std::max(clock.Latest(), HybridSpan(clock.Present())))).Append("t", TermOfSet(set));
}

int32_t StateOfMember(const Topology::State& topology, const std::string& host) {
  return host == topology.primary() ? 1 : 2;
}

// Start scripts send replSetInitiate only to a server that says so.
bool AwaitsInitiation(const Shared& shared) {
  return shared.topology.pose() == Pose::kReplicaSet && shared.host != nullptr && !shared.host->IsInitiated();
}

}  // namespace

bool ShowsShards(const Command& command) {
  return command.shared.topology.pose() == Pose::kMongos || !command.FollowsMongoDb();
}

absl::Status RequireReplicaSet(const Command& command) {
  const Pose pose = command.shared.topology.pose();
  if (AwaitsInitiation(command.shared)) return Error(Code::kNotYetInitialized, "no replset config has been received");
  if (pose == Pose::kReplicaSet) return absl::OkStatus();
  if (pose == Pose::kStandalone) return Error(Code::kNoReplicationEnabled, "not running with --replSet");
  return WithFields(Error(Code::kNoReplicationEnabled, command.name,
                          " needs a replica set, but this proxy poses as a mongos; see the setting mongo-replica-set"),
                    Object("info", "mongos"));
}

void AppendRole(const Shared& shared, const Topology::State& topology, std::string_view primary_field, Builder* out) {
  const v1::ReplicaSetView& set = topology.set;
  const bool awaits_initiation = AwaitsInitiation(shared);
  const bool is_primary = !awaits_initiation && topology.primary() == set.me();
  out->Append(primary_field, is_primary);
  out->Append("topologyVersion",
              Object("processId", Value::ObjectId(shared.service_id)).Append("counter", topology.counter));
  if (shared.topology.pose() == Pose::kMongos) out->Append("msg", "isdbgrid");
  if (awaits_initiation) {
    out->Append("secondary", false).Append("isreplicaset", true);
    out->Append("info", "Does not have a valid replica set config");
  }
  if (awaits_initiation || shared.topology.pose() != Pose::kReplicaSet) return;
  ArrayBuilder hosts;
  for (const std::string& host : set.hosts()) hosts.Add(host);
  for (const auto& [host, until] : topology.named_until) {
    if (Clock::System()->Now() < until) hosts.Add(host);
  }
  out->Append("setName", shared.topology.set_name()).Append("setVersion", kVersionOfSet);
  out->Append("hosts", hosts).Append("secondary", !is_primary);
  if (!shared.proxy.region.empty()) out->Append("tags", Object("region", shared.proxy.region));
  // Before the first answer of the metadata service, the own address may be 0.0.0.0.
  if (!set.primary().empty()) out->Append("me", set.me());
  if (!topology.primary().empty()) out->Append("primary", topology.primary());
  const Value now = Value::Date(Clock::System()->Wall().count());
  const Builder time = PresentOpTime(shared, set);
  Builder last = Object("opTime", time).Append("lastWriteDate", now);
  out->Append("lastWrite", last.Append("majorityOpTime", time).Append("majorityWriteDate", now));
  std::string election("\x7f\xff\xff\xff");
  document::AppendBig(set.election(), &election);
  if (is_primary) out->Append("electionId", Value::ObjectId(election));
}

Builder ReplicaSetStatus(Shared& shared) {
  const Topology::State topology = shared.topology.Get();
  const v1::ReplicaSetView& set = topology.set;
  const Value now = Value::Date(Clock::System()->Wall().count());
  const Builder time = PresentOpTime(shared, set);
  ArrayBuilder members;
  for (const std::string& host : set.hosts()) {
    Builder member = Object("_id", members.size()).Append("name", host).Append("health", 1.0);
    member.Append("state", StateOfMember(topology, host))
        .Append("stateStr", host == topology.primary() ? "PRIMARY" : "SECONDARY");
    member.Append("optime", time).Append("optimeDate", now);
    member.Append("lastAppliedWallTime", now).Append("lastDurableWallTime", now);
    member.Append("syncSourceHost", "").Append("syncSourceId", -1);
    member.Append("configVersion", kVersionOfSet).Append("configTerm", TermOfSet(set));
    if (host == topology.primary()) {  // the number of an election is its time
      member.Append("electionTime", Value::Timestamp(static_cast<uint32_t>(set.election() / 1000), 1));
      member.Append("electionDate", Value::Date(TermOfSet(set)));
    }
    if (host == set.me()) {
      member.Append("uptime", Narrow((Clock::System()->Now() - shared.started) / std::chrono::seconds(1)));
      member.Append("self", true);
    } else {
      const Value heard = Value::Date(topology.heard.count());
      member.Append("lastHeartbeat", heard).Append("lastHeartbeatRecv", heard);
    }
    members.Add(member);
  }
  Builder times;
  for (const char* name : {"lastCommittedOpTime", "readConcernMajorityOpTime", "appliedOpTime", "durableOpTime"})
    times.Append(name, time);
  for (const char* name : {"lastCommittedWallTime", "lastAppliedWallTime", "lastDurableWallTime"})
    times.Append(name, now);
  Builder status = Object("set", shared.topology.set_name()).Append("date", now);
  status.Append("myState", StateOfMember(topology, set.me())).Append("term", TermOfSet(set));
  status.Append("syncSourceHost", "").Append("syncSourceId", -1);
  status.Append("heartbeatIntervalMillis", int64_t{Topology::kBetweenHeartbeats.count()});
  status.Append("votingMembersCount", members.size()).Append("writableVotingMembersCount", members.size());
  return status.Append("optimes", times).Append("members", members);
}

Builder ReplicaSetConfig(Shared& shared) {
  const v1::ReplicaSetView set = shared.topology.Get().set;
  ArrayBuilder members;
  for (const std::string& host : set.hosts()) {
    Builder member = Object("_id", members.size()).Append("host", host);
    member.Append("arbiterOnly", false).Append("buildIndexes", true).Append("hidden", false).Append("priority", 1.0);
    members.Add(member.Append("tags", Builder()).Append("secondaryDelaySecs", int64_t{0}).Append("votes", 1));
  }
  Builder config = Object("_id", shared.topology.set_name()).Append("version", kVersionOfSet);
  config.Append("term", TermOfSet(set)).Append("members", members);
  config.Append("protocolVersion", int64_t{1}).Append("writeConcernMajorityJournalDefault", true);
  return config.Append("settings", Object("heartbeatIntervalMillis", Narrow(Topology::kBetweenHeartbeats.count()))
                                       .Append("getLastErrorModes", Builder()));
}

}  // namespace terrane::mongo
