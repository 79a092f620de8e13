#include "document/pipeline/failing_filter.h"

#include <algorithm>
#include <optional>

#include "document/builder.h"
#include "document/expression/expression.h"
#include "document/value.h"

namespace terrane::query {
namespace {

using document::Builder;
using document::Field;
using document::Fields;
using document::Type;
using document::ValueView;

// They take values of all types.
constexpr std::string_view kSafeOperators[] = {"$and",    "$cmp",     "$cond",     "$eq",  "$gt", "$gte",
                                               "$ifNull", "$isArray", "$isNumber", "$let", "$lt", "$lte",
                                               "$ne",     "$not",     "$or",       "$type"};

std::optional<Type> TypeOfConstant(ValueView spec) {
  const absl::StatusOr<document::Expression> parsed = document::Expression::Parse(spec);
  if (!parsed.ok() || !parsed->is_constant()) return std::nullopt;
  return parsed->constant().value_or(ValueView()).type();
}

bool ExpressionCanFail(ValueView spec) {
  if (!spec.IsContainer()) return false;
  for (const Field& field : Fields(spec.AsDocument())) {
    if (field.name == "$in" && field.value.type() == Type::kArray) {
      const std::string_view operands = field.value.AsDocument();
      return TypeOfConstant(document::FindDirect(operands, "1").value_or(ValueView())) != Type::kArray ||
             ExpressionCanFail(document::FindDirect(operands, "0").value_or(ValueView()));
    }
    if (field.name.starts_with('$') && std::ranges::count(kSafeOperators, field.name) == 0)
      return !TypeOfConstant(spec).has_value();
    if (ExpressionCanFail(field.value)) return true;
  }
  return false;
}

void AddOperandsOfAnd(ValueView expression, document::ArrayBuilder* conditions) {
  const std::optional<ValueView> operands =
      expression.type() == Type::kDocument ? document::FindDirect(expression.AsDocument(), "$and") : std::nullopt;
  if (!operands || operands->type() != Type::kArray || !document::FindDirect(operands->AsDocument(), "0")) {
    conditions->Add(Builder().Append("$expr", expression));
    return;
  }
  for (const Field& operand : Fields(operands->AsDocument())) AddOperandsOfAnd(operand.value, conditions);
}

void AddSeparately(std::string_view filter, document::ArrayBuilder* conditions) {
  for (const Field& field : Fields(filter)) {
    if (field.name == "$expr") {
      AddOperandsOfAnd(field.value, conditions);
    } else if (field.name == "$and") {
      for (const Field& part : Fields(field.value.AsDocument())) AddSeparately(part.value.AsDocument(), conditions);
    } else {
      conditions->Add(Builder().AppendElement(field.element));
    }
  }
}

}  // namespace

bool CanFail(std::string_view filter) {
  for (const Field& field : Fields(filter)) {
    if (field.name == "$expr" && ExpressionCanFail(field.value)) return true;
    if (field.name != "$and" && field.name != "$or" && field.name != "$nor") continue;
    for (const Field& part : Fields(field.value.AsDocument())) {
      if (CanFail(part.value.AsDocument())) return true;
    }
  }
  return false;
}

std::string WithSeparateExpressions(std::string_view filter) {
  document::ArrayBuilder conditions;
  AddSeparately(filter, &conditions);
  return Builder().Append("$and", conditions).Finish();
}

}  // namespace terrane::query
