// Makes a mapping for a database, and says what stands in the way of a cutover. Only reads.
#pragma once

#include <string>
#include <vector>

#include "tools/cutover/mysql/server_checks.h"

namespace terrane::cutover {

// One collection in `database` for each table, or only for `table`. Tables and columns that cannot be copied are left
// out, each with a finding.
absl::StatusOr<relational::Mapping> DefaultMapping(Connection& mysql, const relational::Address& source,
                                                   const std::string& database, const std::string& table,
                                                   std::vector<Finding>* findings);

// Writes the tables' columns and keys into the mapping, and returns all findings of a cutover with it.
absl::StatusOr<std::vector<Finding>> CheckMapping(Connection& mysql, relational::Mapping* mapping);

}  // namespace terrane::cutover
