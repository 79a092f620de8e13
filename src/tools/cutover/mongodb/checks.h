// Says what stands in the way of a cutover from MongoDB. Changes nothing.
#pragma once

#include <vector>

#include "client/client.h"
#include "tools/cutover/mongodb/deployment.h"
#include "tools/cutover/state.h"

namespace terrane::cutover::mongodb {

// What each step needs of the user and of the deployment.
absl::StatusOr<std::vector<Finding>> CheckAccess(const Deployment& mongodb, const Plan& plan);

// All findings, also of the oplog, the collections and the users. `terrane` may be null. `state` is that of the cutover, or
// an empty one.
absl::StatusOr<std::vector<Finding>> CheckPlan(const Deployment& mongodb, client::Client* terrane, const Plan& plan,
                                               const State& state);

}  // namespace terrane::cutover::mongodb
