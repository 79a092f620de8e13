// The cluster's concerns for commands that name none.
#pragma once

#include "proxy/mongo/command.h"

namespace terrane::mongo {

// Call it after ReadCommonOptions, but not for a statement of a transaction.
void ApplyDefaultConcerns(const v1::RequestSettings& settings, bool changes_data, Command& command);

}  // namespace terrane::mongo
