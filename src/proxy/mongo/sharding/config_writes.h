// Writes into the database `config`, by which mongosh and runbooks steer the balancer.
#pragma once

#include "proxy/mongo/command.h"
#include "proxy/mongo/write/write_statements.h"
#include "proxy/mongo/write/write_tally.h"

namespace terrane::mongo {

// Whether command.collection shows the cluster. The gRPC API can also store a collection in `config`.
bool ShowsCluster(const Command& command);
// The error for each other write into it.
absl::Status RefuseConfigWrite(const Command& command);
// In place of RunWrites.
Task WriteConfig(Command& command, const Writes& writes, WriteTally* tally);

}  // namespace terrane::mongo
