// Tailable cursors: finds in a capped collection that stay open for later documents.
#pragma once

#include "proxy/mongo/read/reading.h"

namespace terrane::mongo {

// `awaits`: a getMore waits a while if there is nothing new.
Task AnswerWithTail(Command& command, const v1::FindRequest& find, const CursorOptions& options, bool awaits);
// For a borrowed cursor. Gives it back, or kills it.
Task AnswerWithMoreOfTail(Command& command, int64_t id, Tail* tail, int64_t batch_size);

}  // namespace terrane::mongo
