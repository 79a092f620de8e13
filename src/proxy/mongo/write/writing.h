// Runs the statements of a write command on command.collection.
#pragma once

#include <string_view>

#include "proxy/mongo/command.h"
#include "proxy/mongo/write/write_statements.h"
#include "proxy/mongo/write/write_tally.h"

namespace terrane::mongo {

// The errors of statements go to the tally. An error of the whole command means that it may be done in part, so a driver
// sends it again with the same txnNumber. Inserts and upserts create a missing collection.
Task RunWrites(Command& command, const Writes& writes, WriteTally* tally);

// Whether the command may be the retry of a write to a collection that has lost its name, which none has now. Then send the
// write before anything creates the collection. NO_SUCH_COLLECTION tells that it has not run before.
terrane::Task<absl::StatusOr<bool>> MayHaveRunInFormer(Command& command);

// InvalidOptions: the driver may repeat the command, and a statement changes many documents.
absl::Status CheckRetryable(const Command& command, const Writes& writes);

// ShardKeyNotFound: the driver may repeat this change of one document, and the proxy could then choose a second document
// in another chunk. That ends with the upgrade to kOptionsLevel.
absl::Status CheckRepeatable(const Command& command, const proxy::OpenCollection& collection, std::string_view filter);

// Finds the mistakes in a change of a collection that does not exist. Each argument is BSON, or empty.
absl::Status CheckChange(std::string_view filter, std::string_view update);

}  // namespace terrane::mongo
