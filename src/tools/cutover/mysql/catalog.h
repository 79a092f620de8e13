// Reads the definitions of tables from the server.
#pragma once

#include <string>
#include <vector>

#include "tools/cutover/mysql/connection.h"
#include "tools/relational/model.h"

namespace terrane::cutover {

// Without views and the tool's own table.
absl::StatusOr<std::vector<std::string>> ListTables(Connection& mysql, const std::string& database);

// kNotFound: there is no such table, or the user may not read it.
absl::StatusOr<relational::Table> LoadTable(Connection& mysql, const relational::TableName& name);

// Loads the mapped tables. With `cascades`, also those from which cascades reach them. kFailedPrecondition: one is missing.
absl::StatusOr<relational::Model> LoadModel(Connection& mysql, const relational::Mapping& mapping, bool cascades);

// kAborted: a table of a model with cascades has been altered since it was loaded.
absl::Status CheckModel(Connection& mysql, const relational::Mapping& mapping, const relational::Model& model);

// The number that the table's AUTO_INCREMENT column gets next. 0: it has no such column.
absl::StatusOr<int64_t> NextAutoIncrement(Connection& mysql, const relational::Table& table);

}  // namespace terrane::cutover
