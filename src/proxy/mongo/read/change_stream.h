// Pipelines that begin with $changeStream, and getMore for their cursors.
#pragma once

#include <cstdint>
#include <string_view>

#include "proxy/mongo/collations.h"
#include "proxy/mongo/command.h"
#include "proxy/mongo/read/reading.h"

namespace terrane::mongo {

bool IsChangeStream(std::string_view pipeline);

// REQUIRES: IsChangeStream(pipeline)
Task OpenChangeStream(Command& command, std::string_view pipeline, AskedCollation collation,
                      const CursorOptions& options);

// REQUIRES: the command has borrowed the cursor, which has `changes`. Gives it back, or kills it.
Task AnswerWithMoreChanges(Command& command, int64_t id, Cursor* cursor, int64_t batch_size);

}  // namespace terrane::mongo
