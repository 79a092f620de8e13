// Looks in MongoDB for documents that are too large for their indexes in a Terrane below feature level 20. Only reads.
#pragma once

#include <vector>

#include "tools/cutover/mongodb/deployment.h"

namespace terrane::cutover::mongodb {

// Names one document for each such index, except for text indexes. MongoDB has to read whole collections for this, so the search ends after about
// ten seconds. A note then says so.
absl::StatusOr<std::vector<Finding>> CheckIndexLimits(const Deployment& mongodb, const Plan& plan);

}  // namespace terrane::cutover::mongodb
