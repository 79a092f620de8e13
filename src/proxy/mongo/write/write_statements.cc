#include "proxy/mongo/write/write_statements.h"

#include <utility>

#include "cluster/access/needs.h"
#include "proxy/mongo/collations.h"
#include "proxy/mongo/read/find_options.h"

namespace terrane::mongo {
namespace {

void FailLast(const absl::Status& mistake, Writes* writes) {
  if (!mistake.ok()) writes->mistakes.emplace(writes->statements.size() - 1, mistake);
}

// Reads what updates and deletes have in common into the last statement. Returns the filter.
std::string ReadSelection(Arguments& statement, std::string_view field, Variables& variables, Writes* writes) {
  statement.Require(field);
  *writes->statements.back().mutable_search() = ReadHint(statement);
  writes->statements.back().mutable_search()->set_in_index_order(writes->in_index_order);
  const absl::StatusOr<AskedCollation> collation = AskedCollation::Parse(statement.Document("collation"));
  FailLast(collation.status(), writes);
  return collation.value_or(AskedCollation()).InFilter(variables.InFilter(statement.Document(field)));
}

Change ReadChangeWithConstants(Arguments& statement, const UpdateFields& fields, Variables& variables) {
  if (!statement.IsSet(fields.constants)) return ReadChange(statement, fields.change, variables);
  if (statement.Any(fields.change).value_or(ValueView()).type() != Type::kArray) {
    Change change = ReadChange(statement, fields.change, variables);
    change.mistake = Error(Code::kConstantsWithoutStages, "'", fields.constants, "' is for an update with stages");
    return change;
  }
  Variables own(statement.Document(fields.constants), &statement);
  Change change = ReadChange(statement, fields.change, own);
  change.bson = variables.InPipeline(change.bson);
  return change;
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
  if (has_stages) {
    Change change{.bson = given == kEmptyDocument ? Object("$set", Builder()).Finish() : variables.InPipeline(given)};
    if (has_filters)
      change.mistake = Error(Code::kFailedToParse, "arrayFilters are for update operators, not for stages");
    return change;
  }
  if (!has_filters || !has_operators)
    return {.replaces = !has_operators, .bson = std::string(given.empty() ? kEmptyDocument : given)};
  Builder operators;
  for (const Field& field : Fields(given)) operators.AppendElement(field.element);
  return {.bson = operators.AppendArray("arrayFilters", filters).Finish()};
}

absl::Status AddUpdate(Arguments& statement, const UpdateFields& fields, Variables& variables, Writes* writes) {
  v1::BulkOperation* const out = &writes->statements.emplace_back();
  std::string filter = ReadSelection(statement, fields.filter, variables, writes);
  Change change = ReadChangeWithConstants(statement, fields, variables);
  FailLast(change.mistake, writes);
  const bool multi = statement.Flag("multi");
  const bool upsert = statement.Flag("upsert");
  if (!multi && SortsByDistance(filter)) writes->sorts[writes->statements.size() - 1] = "";
  if (statement.IsSet("sort")) {
    if (multi) return Error(Code::kFailedToParse, "an update with multi: true cannot have a sort");
    writes->sorts[writes->statements.size() - 1] = ReadSort(statement);
  }
  TERRANE_RETURN_IF_ERROR(statement.Finish());
  if (change.replaces) {
    if (multi)
      FailLast(Error(Code::kFailedToParse, "multi update is not supported for replacement-style update"), writes);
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
  out.mutable_remove()->set_filter(ReadSelection(statement, filter_field, variables, writes));
  out.mutable_remove()->set_multi(multi);
  if (!multi && SortsByDistance(out.remove().filter())) writes->sorts[writes->statements.size() - 1] = "";
  return statement.Finish();
}

}  // namespace terrane::mongo
