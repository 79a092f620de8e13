// A client of the MongoDB protocol that sends what a driver sends for findOne and insertOne, without a driver's own cost.
#pragma once

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "system.h"

namespace terrane::bench {

// Connects to `endpoint`, which is 127.0.0.1:PORT. The connection has its own session. Every OP_MSG carries its lsid, and
// every insert a new txnNumber. Inserts have the default write concern, so they are durable.
absl::StatusOr<std::unique_ptr<Connection>> ConnectByMongoProtocol(const std::string& endpoint);

}  // namespace terrane::bench
