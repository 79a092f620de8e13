// Internal: the keywords of a $jsonSchema, one at a time.
#pragma once

#include <string_view>

#include "absl/status/statusor.h"
#include "document/filter/filter_node.h"
#include "document/value.h"

namespace terrane::document {

// The test of one keyword. Some depend on others of their `schema`, as `minimum` does on `exclusiveMinimum`.
absl::StatusOr<ValueTest> ParseSchemaKeyword(std::string_view name, ValueView operand, std::string_view schema);

}  // namespace terrane::document
