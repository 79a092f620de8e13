// The lock of db.fsyncLock() on one terrane-mongod. It lives in this process, so a restart ends it. The replicas learn of it
// through LockOfThisMember, and tell their leaders.
#pragma once

#include <string>

#include "absl/status/status.h"
#include "common/base/clock.h"
#include "common/runtime/files_at_rest.h"
#include "proxy/mongo/server/topology.h"
#include "proxy/server/entrance.h"

namespace terrane::server::mongod {

// What a lock means for this member now. That changes with an election.
MemberLock LockByRole(mongo::Topology& topology);

// Blocks until the leader of each shard with a replica at `address` obeys the lock: a secondary leads none, and the leader
// holds the writes for a primary. Gives up after some seconds, because a set without a majority takes no writes anyway.
void AwaitLeadersObey(const proxy::Entrance& proxy, const std::string& address);

// Earlier versions locked the whole cluster, and a directory may be a copy that was made under such a lock. As in mongod, a
// start lifts it. Call it only if there are no other members, which may need it.
absl::Status LiftLocksOfCluster(const proxy::Entrance& proxy);

}  // namespace terrane::server::mongod
