// The cutover commands that differ for a MongoDB.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "tools/cli_command.h"
#include "tools/cutover/differences.h"
#include "tools/cutover/finding.h"
#include "tools/cutover/mongodb/plan.h"
#include "tools/importer/mongo_connection.h"

namespace terrane::tools {

// How to reach the plan's source. Without a password in the URI, takes that of TERRANE_SOURCE_PASSWORD.
MongoOptions SourceOptions(const Cli& cli, const cutover::mongodb::Plan& plan);

// Prints the plan without a password, and returns its findings. `is_new`: only its source is set.
absl::StatusOr<std::vector<cutover::Finding>> PlanMongodb(Cli& cli, cutover::mongodb::Plan plan, bool is_new);

// Shows the progress, and gives `print` the result of each collection.
absl::Status CompareMongodb(Cli& cli, client::Client& terrane, const cutover::mongodb::Plan& plan,
                            const cutover::ComparisonOptions& options,
                            const std::function<void(const cutover::Differences&)>& print);

struct ShadowArguments {
  std::string target;
  std::vector<std::string> logs;
  std::chrono::milliseconds duration{0};
  int64_t samples = 20;
  bool reads_only = false;
};
// Prints the report and returns the exit code.
absl::StatusOr<int> ShadowMongodb(Cli& cli, const cutover::mongodb::Plan& plan, const ShadowArguments& arguments,
                                  std::function<absl::Status()> await_round);

}  // namespace terrane::tools
