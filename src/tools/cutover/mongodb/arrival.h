// Where the collections of a cutover will lie in Terrane. A collection that is too large for one shard begins spread.
#pragma once

#include <vector>

#include "tools/cutover/finding.h"
#include "tools/cutover/mongodb/side.h"

namespace terrane::cutover::mongodb {

// Sets the layout of those that will have no shard key. All are of `mongodb`, and not yet in Terrane.
absl::Status LayOut(Side& mongodb, Side& terrane, std::vector<Schema>* arriving);

// For `cutover plan`: the same in sentences.
absl::StatusOr<std::vector<Finding>> NotesOnArrival(Side& mongodb, Side& terrane);

}  // namespace terrane::cutover::mongodb
