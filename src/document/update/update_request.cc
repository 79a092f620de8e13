#include "document/update/update_request.h"

#include <vector>

#include "common/base/error_kind.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/extended_json.h"
#include "document/validate.h"

namespace terrane::document {

absl::StatusOr<Update> ParseOperators(std::string_view operators, std::string_view array_filters, Collation collation) {
  TERRANE_RETURN_IF_ERROR(Annotate(ValidateStructure(array_filters), kArrayFilters));
  std::vector<std::string> filters;
  for (const Field& filter : Fields(array_filters)) {
    if (filter.value.type() != Type::kDocument) {
      return Invalid(ErrorKind::kWrongType, kArrayFilters, ": element ", filter.name,
                     " is not a filter such as {\"x\": 1}");
    }
    filters.emplace_back(filter.value.AsDocument());
  }
  return Update::Parse(operators, filters, &collation);
}

absl::StatusOr<Update> ParseUpdateRequest(std::string_view bson, Collation collation) {
  TERRANE_RETURN_IF_ERROR(Annotate(ValidateStructure(bson), "update"));
  const auto first = Fields(bson).begin();
  if (first == std::default_sentinel || !first->name.starts_with("$")) {
    const bool stages = first != std::default_sentinel && first->name == "0";
    return stages ? Update::ParsePipeline(bson, &collation) : Update::Parse(bson);
  }
  const auto given = FindDirect(bson, kArrayFilters);
  if (!given) return Update::Parse(bson, {}, &collation);
  if (given->type() != Type::kArray)
    return Invalid(ErrorKind::kWrongType, kArrayFilters, " must be an array of filters");
  Builder operators;
  for (const Field& field : Fields(bson)) {
    if (field.name != kArrayFilters) operators.Append(field.name, field.value);
  }
  return ParseOperators(operators.Finish(), given->AsDocument(), collation);
}

absl::StatusOr<std::string> UpdateFromJson(std::string_view json) {
  const size_t begin = json.find_first_not_of(" \t\r\n");
  if (begin == json.npos || json[begin] != '[') return DocumentFromJson(json, JsonMode::kUpdate);
  TERRANE_ASSIGN_OR_RETURN(const Value stages, ValueFromJson(json, JsonMode::kQuery));
  return std::string(stages.view().AsDocument());
}

}  // namespace terrane::document
