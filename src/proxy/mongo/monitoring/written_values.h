// currentOp and the profile show the commands of other users. What these write are values of documents.
#pragma once

#include "proxy/mongo/command.h"

namespace terrane::mongo {

// Each report has the fields `ns` and `command`. Where the user of `viewer` may not read that collection, ### takes the place
// of each written value. Otherwise the audit log records an access.
void HideWrittenValues(const Command& viewer, Documents* reports);

}  // namespace terrane::mongo
