#include "cluster/routing/write_options.h"

#include <optional>

#include "document/builder.h"
#include "document/update/update_request.h"
#include "document/validate.h"

namespace terrane::routing {
namespace {

using document::Builder;
using document::Field;
using document::Fields;
using document::Type;

// Moves the only field with this name out of `bson`, if it has this type.
void MoveField(std::string_view name, Type type, std::string* bson, v1::WriteOptions* options,
               std::string* (v1::WriteOptions::*field)()) {
  Builder rest;
  std::optional<std::string_view> value;
  for (const Field& one : Fields(*bson)) {
    if (one.name == name && (value || one.value.type() != type)) return;
    if (one.name == name) {
      value = one.value.AsDocument();
    } else {
      rest.AppendElement(one.element);
    }
  }
  if (!value) return;
  (options->*field)()->assign(*value);
  *bson = rest.Finish();
}

bool MayHave(std::string_view bson, std::string_view name) {
  return bson.find(name) != std::string_view::npos && document::ValidateStructure(bson).ok();
}

std::string WithField(const std::string& bson, std::string_view name, Type type, const std::string& value) {
  if (value.empty()) return bson;
  Builder with;
  if (!bson.empty()) {
    for (const Field& field : Fields(bson)) with.AppendElement(field.element);
  }
  return with.Append(name, document::ValueView(type, value)).Finish();
}

}  // namespace

void MoveOptionsToFields(v1::WriteStatement* statement) {
  if (MayHave(statement->filter(), document::kCollationOperator)) {
    MoveField(document::kCollationOperator, Type::kDocument, statement->mutable_filter(), statement->mutable_options(),
              &v1::WriteOptions::mutable_collation);
  }
  if (statement->kind() != v1::WriteStatement::UPDATE || !MayHave(statement->update(), document::kArrayFilters)) return;
  if (const auto first = Fields(statement->update()).begin();
      first != std::default_sentinel && first->name.starts_with('$')) {
    MoveField(document::kArrayFilters, Type::kArray, statement->mutable_update(), statement->mutable_options(),
              &v1::WriteOptions::mutable_array_filters);
  }
}

std::string FilterWithOptions(const v1::WriteStatement& statement) {
  return WithField(statement.filter(), document::kCollationOperator, Type::kDocument, statement.options().collation());
}

std::string UpdateWithOptions(const v1::WriteStatement& statement) {
  return WithField(statement.update(), document::kArrayFilters, Type::kArray, statement.options().array_filters());
}

absl::StatusOr<document::Collation> CollationOf(const v1::WriteStatement& statement) {
  return document::Collation::FromBson(statement.options().collation());
}

absl::StatusOr<document::Update> UpdateOf(const v1::WriteStatement& statement, document::Collation collation) {
  if (statement.kind() == v1::WriteStatement::REPLACE) return document::Update::Parse(statement.update());
  const std::string& filters = statement.options().array_filters();
  return filters.empty() ? document::ParseUpdateRequest(statement.update(), collation)
                         : document::ParseOperators(statement.update(), filters, collation);
}

}  // namespace terrane::routing
