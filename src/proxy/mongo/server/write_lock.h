// The lock of db.fsyncLock(). It is a setting of the cluster, so all proxies obey it, and any of them can lift it.
#pragma once

#include "proxy/mongo/command.h"

namespace terrane::mongo {

bool WritesAreLocked(const Shared& shared);
// Call it before the command enters. Otherwise waiting writes would count as an overload, and crowd out the reads.
Task AwaitUnlock(Command& command);

}  // namespace terrane::mongo
