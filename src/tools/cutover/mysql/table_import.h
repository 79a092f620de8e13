// Copies tables once, without the log. It stores no state: a repeated import writes only what is missing.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "tools/cutover/mysql/pass.h"

namespace terrane::cutover {

struct ImportedTable {
  int64_t written = 0, zero_dates = 0;
  std::vector<std::string> refused;  // the first problem rows
  std::vector<std::string> notes;    // about indexes
};

// Creates the collection if it is missing, copies, and waits for the indexes. Deletes nothing. `progress` hears how many
// rows are done, and its error ends the import.
absl::StatusOr<ImportedTable> ImportTable(Sides sides, size_t collection, bool replaces,
                                          const std::function<absl::Status(int64_t rows)>& progress);

}  // namespace terrane::cutover
