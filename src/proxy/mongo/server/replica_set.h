// The documents in which the proxies describe themselves as a replica set. They share their data, so none of them lags.
#pragma once

#include <string_view>

#include "proxy/mongo/command.h"

namespace terrane::mongo {

// Whether plans and statistics have the form of a mongos. In version 0.1 they always had it.
bool ShowsShards(const Command& command);
// NoReplicationEnabled.
absl::Status RequireReplicaSet(const Command& command);

// What `hello` says of the role of this proxy, in any pose.
void AppendRole(const Shared& shared, const Topology::State& topology, std::string_view primary_field, Builder* out);

// Both REQUIRE the pose of a replica set.
Builder ReplicaSetStatus(Shared& shared);
Builder ReplicaSetConfig(Shared& shared);

}  // namespace terrane::mongo
