// The lock of db.fsyncLock(). In terrane-mongod it belongs to one member. Elsewhere it is a setting of the cluster, so all
// proxies and shards obey it, and any proxy can lift it.
#pragma once

#include "proxy/mongo/command.h"

namespace terrane::mongo {

bool WritesAreLocked(const Shared& shared);
// The same, for a caller that has the settings at hand.
bool WritesAreLocked(const Shared& shared, const v1::RequestSettings& settings);
// Call it before the command enters. Otherwise waiting writes would count as an overload, and crowd out the reads.
Task AwaitUnlock(Command& command);

}  // namespace terrane::mongo
