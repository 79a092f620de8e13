#include "document/pipeline/options.h"

#include <algorithm>
#include <vector>

#include "common/base/error_kind.h"
#include "common/base/mistake.h"
#include "common/base/status.h"
#include "document/pipeline/field_path.h"

namespace terrane::query {

using document::Type;
using document::ValueView;

absl::Status NeedsObject(ValueView operand) {
  return Mistaken({Flaw::kForm}, "needs an object, not a value of type ", TypeName(operand.type()));
}

Options::Options(ValueView operand, std::initializer_list<std::string_view> known) {
  if (operand.type() != Type::kDocument) {
    status_ = NeedsObject(operand);
    return;
  }
  std::vector<std::string_view> seen;
  for (const document::Field& field : document::Fields(operand.AsDocument())) {
    const auto is_it = [&](std::string_view name) { return name.substr(0, name.find('?')) == field.name; };
    if (std::ranges::none_of(known, is_it)) status_ = Mistaken({Flaw::kUnknown}, "has no option '", field.name, "'");
    if (std::ranges::any_of(seen, is_it)) status_ = InvalidArgument("has the option '", field.name, "' twice");
    if (!status_.ok()) return;
    seen.push_back(field.name);
  }
  bson_ = operand.AsDocument();
  for (const std::string_view name : known) {
    if (!name.ends_with('?') && !Any(name))
      status_.Update(Mistaken({Flaw::kMissing, std::string(name)}, "lacks the option '", name, "'"));
  }
}

std::optional<ValueView> Options::OfType(std::string_view name, Type type) {
  const std::optional<ValueView> value = Any(name);
  if (!value || value->type() == type) return value;
  status_.Update(WithMistake(
      Invalid(ErrorKind::kWrongType, name, " must be of type ", TypeName(type), ", not ", TypeName(value->type())),
      {Flaw::kType, std::string(name)}));
  return std::nullopt;
}

std::optional<std::string_view> Options::Text(std::string_view name) {
  const std::optional<ValueView> value = OfType(name, Type::kString);
  return value ? std::optional(value->AsString()) : std::nullopt;
}

std::optional<std::string_view> Options::Path(std::string_view name) {
  const std::optional<std::string_view> path = Text(name);
  if (path) status_.Update(CheckPath(name, *path));
  return path;
}

std::optional<std::string_view> Options::Object(std::string_view name) {
  const std::optional<ValueView> value = OfType(name, Type::kDocument);
  return value ? std::optional(value->AsDocument()) : std::nullopt;
}

std::optional<std::string_view> Options::Array(std::string_view name) {
  const std::optional<ValueView> value = OfType(name, Type::kArray);
  return value ? std::optional(value->AsDocument()) : std::nullopt;
}

}  // namespace terrane::query
