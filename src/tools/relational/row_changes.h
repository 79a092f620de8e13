// The way back: the statements that make the rows of a document equal to it. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "tools/relational/shape.h"

namespace terrane::relational {

struct RowChanges {
  // Changes only columns that differ, so microseconds and dropped columns stay. Empty: the rows equal the document.
  std::vector<std::string> statements;
  // The same effect in two steps, for rows that have swapped unique values: delete all, then insert all.
  std::vector<std::string> deletes, inserts;
};

// `rows` has all columns, also the dropped ones; null: there is no row. `document` is nullopt if there is none.
// kInvalidArgument begins with the place of the problem: "orders.total: ...".
absl::StatusOr<RowChanges> ChangesOfRows(const Shape& shape, const RowSet* rows,
                                         const std::optional<std::string_view>& document);

}  // namespace terrane::relational
