// Reads the statements of write commands. Pure.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/access/actions.h"
#include "proxy/mongo/variables.h"

namespace terrane::mongo {

// Statements for one collection: only inserts, or none.
struct Writes {
  std::vector<v1::BulkOperation> statements;
  std::map<size_t, std::string> sorts;      // by the place of an update that has one
  std::map<size_t, absl::Status> mistakes;  // by the place of a statement that fails alone, when its turn comes
  bool in_index_order = false;              // as in v1::SearchOptions, for the statements that are read next
  size_t first_index = 0;                   // in the command
};

access::Actions ActionsOf(const Writes& writes);

struct Change {
  bool replaces = false;
  std::string bson;  // as the gRPC API takes it
  absl::Status mistake;
};

// Reads operators, stages or a replacement from the field `name`, together with `arrayFilters`.
Change ReadChange(Arguments& arguments, std::string_view name, Variables& variables);

// The commands update and bulkWrite have different names for these.
struct UpdateFields {
  std::string_view filter;
  std::string_view change;
  std::string_view constants;
};

// Both refuse fields of the statement that have not been read.
absl::Status AddUpdate(Arguments& statement, const UpdateFields& fields, Variables& variables, Writes* writes);
absl::Status AddDelete(Arguments& statement, std::string_view filter_field, bool multi, Variables& variables,
                       Writes* writes);

}  // namespace terrane::mongo
