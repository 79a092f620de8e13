// Updates or deletes all matches: all at once, or in steps. Each shard gets one request at a time, for all its ranges. If
// a range moves, its next page comes from the new owner. For the order of an index, see match_order.h. This header includes gRPC.
#pragma once

#include <string>

#include "proxy/write/shard_write.h"

namespace terrane::proxy {

// After an error, the documents that were changed so far stay changed. Repeating the same write changes the others.
Task<WriteOutcome> ChangeAllMatches(const WriteContext& context, const Write& write);

// Does at least one page, and begins none after `answer_by`. The counts are those of all steps so far. A token in `step`
// brings its own RetryId.
//
// If it has got further before an error, it succeeds. So the client learns the progress first. If the error persists, the next
// step returns it.
Task<WriteOutcome> ChangeSomeMatches(WriteContext context, Write write, const WriteList::Step& step,
                                     MonotonicTime answer_by, std::string* resume_token);

}  // namespace terrane::proxy
