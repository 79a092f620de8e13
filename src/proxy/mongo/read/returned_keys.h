// The option returnKey of find.
#pragma once

#include "proxy/mongo/read/reading.h"

namespace terrane::mongo {

// Answers with each match's key in the index that finds it, or with {} if no index does.
Task AnswerWithKeys(Command& command, const v1::FindRequest& find, const CursorOptions& options);

}  // namespace terrane::mongo
