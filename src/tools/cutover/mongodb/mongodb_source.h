// A MongoDB replica set or sharded cluster as the source of a cutover.
#pragma once

#include <memory>

#include "tools/cutover/forced_back.h"
#include "tools/cutover/mongodb/plan.h"
#include "tools/cutover/source_link.h"
#include "tools/importer/mongo_connection.h"

namespace terrane::cutover::mongodb {

// `terrane` must outlive the source. Does not connect yet.
std::unique_ptr<Source> MakeSource(client::Client& terrane, Plan plan, tools::MongoOptions options);

absl::StatusOr<std::unique_ptr<Fence>> ConnectFence(const Plan& plan, const tools::MongoOptions& options);

}  // namespace terrane::cutover::mongodb
