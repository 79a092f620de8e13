// Makes the ReplicaViews of `terrane status`, and speaks of them. Pure.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "terrane/v1/cluster.pb.h"
#include "terrane/v1/raft.pb.h"

namespace terrane::health {

// A leader hears from a healthy replica many times a second, so a longer silence is reported.
inline constexpr int64_t kReplicaSilenceMs = 3'000;

// The members of one shard, or of the metadata service.
using GroupViews = std::vector<v1::ReplicaView>;

// As the leader of the group sees them. `shard` empty: the metadata service.
GroupViews ViewsOfLeader(const std::string& shard,
                         const google::protobuf::RepeatedPtrField<v1::ReplicaStatus>& replicas);
// The replica has answered for itself.
void TakeOwnReport(const v1::LogReport& report, v1::ReplicaView* view);

// "replica 3 of shard s1 at db3:7420", "metadata node 3 at db3:7420"
std::string NameOf(const v1::ReplicaView& view);
// "12 s", "38 min"
std::string TimeText(int64_t ms);
// "40 % of 1.2 TB, 2.5 h left". Empty: its size is not known yet.
std::string ProgressText(const v1::WholeCopy& copy);

bool MajorityAnswers(std::span<const v1::ReplicaView> group);
// What to do about a group that does not serve or report, as sentences without the last period.
std::string NextStepFor(std::span<const v1::ReplicaView> group);

}  // namespace terrane::health
