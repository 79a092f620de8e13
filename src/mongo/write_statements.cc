#include "mongo/write_statements.h"

#include <utility>

#include "access/needs.h"
#include "mongo/collations.h"
#include "mongo/find_options.h"

namespace terrane::mongo {
namespace {

// Reads what the statements of updates and deletes have in common. Returns the filter.
std::string ReadSelection(Arguments& statement, std::string_view field, Variables& variables, v1::BulkOperation* out) {
  statement.Require(field);
  *out->mutable_search() = ReadSearchOptions(statement);
  return ReadCollation(statement).InFilter(variables.InFilter(statement.Document(field)));
}

Change ReadChangeWithConstants(Arguments& statement, const UpdateFields& fields, Variables& variables) {
  if (!statement.IsSet(fields.constants)) return ReadChange(statement, fields.change, variables);
  if (statement.Any(fields.change).value_or(ValueView()).type() != Type::kArray) {
    statement.Fail(InvalidArgument("'", fields.constants, "' is for an update with stages"));
    return {};
  }
  Variables own(statement.Document(fields.constants), &statement);
  return {.bson = variables.InPipeline(ReadChange(statement, fields.change, own).bson)};
}

}  // namespace

access::Actions ActionsOf(const Writes& writes) {
  access::Actions actions = 0;
  for (const v1::BulkOperation& statement : writes.statements) actions |= access::ActionsOf(statement);
  return actions;
}

Change ReadChange(Arguments& arguments, std::string_view name, Variables& variables) {
  arguments.Require(name);
  const std::string_view filters = arguments.Array("arrayFilters");
  const bool has_filters = filters.size() > kEmptyDocument.size();
  const bool has_stages = arguments.Any(name).value_or(ValueView()).type() == Type::kArray;
  const std::string_view given = has_stages ? arguments.Array(name) : arguments.Document(name);
  const bool has_operators = FirstField(given).name.starts_with('$');
  if (has_filters && !has_operators) {
    arguments.Fail(
        Error(Code::kFailedToParse, "arrayFilters are for update operators, not for stages or a replacement"));
  }
  if (has_stages)
    return {.bson = given == kEmptyDocument ? Object("$set", Builder()).Finish() : variables.InPipeline(given)};
  if (!has_filters) return {.replaces = !has_operators, .bson = std::string(given.empty() ? kEmptyDocument : given)};
  Builder operators;
  for (const Field& field : Fields(given)) operators.AppendElement(field.element);
  return {.bson = operators.AppendArray("arrayFilters", filters).Finish()};
}

absl::Status AddUpdate(Arguments& statement, const UpdateFields& fields, Variables& variables, Writes* writes) {
  v1::BulkOperation* const out = &writes->statements.emplace_back();
  std::string filter = ReadSelection(statement, fields.filter, variables, out);
  Change change = ReadChangeWithConstants(statement, fields, variables);
  const bool multi = statement.Flag("multi");
  const bool upsert = statement.Flag("upsert");
  if (!multi && SortsByDistance(filter)) writes->sorts[writes->statements.size() - 1] = "";
  if (statement.IsSet("sort")) {
    if (multi) return Error(Code::kFailedToParse, "an update with multi: true cannot have a sort");
    writes->sorts[writes->statements.size() - 1] = ReadSort(statement);
  }
  TERRANE_RETURN_IF_ERROR(statement.Finish());
  if (change.replaces) {
    if (multi) return Error(Code::kFailedToParse, "multi update is not supported for replacement-style update");
    out->mutable_replace()->set_filter(std::move(filter));
    out->mutable_replace()->set_replacement(std::move(change.bson));
    out->mutable_replace()->set_upsert(upsert);
  } else {
    out->mutable_update()->set_filter(std::move(filter));
    out->mutable_update()->set_update(std::move(change.bson));
    out->mutable_update()->set_upsert(upsert);
    out->mutable_update()->set_multi(multi);
  }
  return absl::OkStatus();
}

absl::Status AddDelete(Arguments& statement, std::string_view filter_field, bool multi, Variables& variables,
                       Writes* writes) {
  v1::BulkOperation& out = writes->statements.emplace_back();
  out.mutable_remove()->set_filter(ReadSelection(statement, filter_field, variables, &out));
  out.mutable_remove()->set_multi(multi);
  if (!multi && SortsByDistance(out.remove().filter())) writes->sorts[writes->statements.size() - 1] = "";
  return statement.Finish();
}

}  // namespace terrane::mongo
