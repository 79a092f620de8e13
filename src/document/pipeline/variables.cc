#include "document/pipeline/variables.h"

#include <utility>

#include "common/base/error_kind.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/bytes.h"
#include "document/limits.h"
#include "document/work_meter.h"

namespace terrane::query {
namespace {

using document::Builder;
using document::Field;
using document::Fields;
using document::FindDirect;
using document::Type;
using document::Value;
using document::ValueView;

// The variables that an operator or stage with this operand defines.
std::vector<std::string_view> DefinedBy(std::string_view op, std::string_view operand) {
  std::vector<std::string_view> names;
  const std::optional<ValueView> listed = FindDirect(operand, op == "$let" ? "vars" : "let");
  if (listed && listed->type() == Type::kDocument) {
    for (const Field& variable : Fields(listed->AsDocument())) names.push_back(variable.name);
  }
  if (op == "$map" || op == "$filter" || op == "$reduce") {
    const std::optional<ValueView> as = FindDirect(operand, "as");
    names.push_back(as && as->type() == Type::kString ? as->AsString() : "this");
  }
  if (op == "$reduce") names.emplace_back("value");
  if (op == "$merge") names.emplace_back("new");
  return names;
}

}  // namespace

void Variables::Define(std::string_view name, std::optional<ValueView> value) {
  expressions_.insert_or_assign(
      std::string(name),
      value ? Value(Type::kDocument, Builder().Append("$literal", *value).Finish()) : Value::String("$$REMOVE"));
}

void Variables::DefineUnknown(std::string_view name) {
  expressions_.insert_or_assign(std::string(name), Value::String(StrCat("$$ROOT.", kUnknownVariables, ".", name)));
}

std::string Variables::UnknownPath(ValueView value) {
  const std::string prefix = StrCat("$$ROOT.", kUnknownVariables, ".");
  if (value.type() == Type::kString)
    return std::string(value.AsString().starts_with(prefix) ? value.AsString().substr(prefix.size()) : "");
  // The form that Replacement gives to a path.
  if (value.type() != Type::kDocument) return "";
  const ValueView text = document::FindField(value.AsDocument(), "$let.in").value_or(ValueView());
  if (text.type() != Type::kString || !text.AsString().starts_with("$$")) return "";
  const std::string_view path = text.AsString().substr(2);
  const std::string_view name = path.substr(0, path.find('.'));
  const std::optional<ValueView> variable = document::FindField(value.AsDocument(), StrCat("$let.vars.", name));
  return std::string(variable && variable->type() == Type::kString && UnknownPath(*variable) == name ? path : "");
}

absl::Status Variables::status() const {
  if (added_bytes_ <= document::kMaxDocumentBytes) return absl::OkStatus();
  return InvalidArgument("let: all uses of the variables together have more than 16 MiB");
}

Variables::Place Variables::PlaceOf(Place container, const Field& field, bool* hides) {
  const std::string_view name = field.name;
  switch (container) {
    case Place::kFilter:
      return name == "$expr" ? Place::kExpression : name.starts_with('$') ? Place::kFilters : Place::kLiteral;
    case Place::kFilters:
      return Place::kFilter;
    case Place::kFacets:
      return Place::kStages;
    case Place::kStages:
      return Place::kStage;
    case Place::kStage:
      if (name == "$lookup" || name == "$graphLookup" || name == "$unionWith" || name == "$merge" || name == "$geoNear")
        return Place::kOptions;
      return name == "$match" ? Place::kFilter : name == "$facet" ? Place::kFacets : Place::kExpression;
    case Place::kOptions:
      if (name == "startWith" || name == "near" || name == "minDistance" || name == "maxDistance")
        return Place::kExpression;
      if (name == "restrictSearchWithMatch" || name == "query") return Place::kFilter;
      *hides = name == "pipeline" || name == "whenMatched";
      return *hides ? Place::kStages : name == "let" ? Place::kFields : Place::kLiteral;
    case Place::kScope:
      *hides = name == "in" || name == "cond";
      return Place::kExpression;
    case Place::kExpression:
      if (name == "$literal" || name == "$elemMatch") return Place::kLiteral;
      if (name == "$let" || name == "$map" || name == "$filter" || name == "$reduce") return Place::kScope;
      return Place::kExpression;
    case Place::kFields:
    case Place::kLiteral:
      break;
  }
  return Place::kExpression;
}

std::string Variables::Bind(std::string_view bson, Place place) {
  if (expressions_.empty() || bson.empty()) return std::string(bson);
  std::string out;
  AppendContainer("", bson, place, &out);
  return out;
}

void Variables::AppendContainer(std::string_view owner, std::string_view bson, Place place, std::string* out) {
  const bool defines = place == Place::kScope || place == Place::kOptions;
  const std::vector<std::string_view> defined = defines ? DefinedBy(owner, bson) : std::vector<std::string_view>();
  bool hidden = false;
  const auto hide = [&](bool wanted) {
    if (std::exchange(hidden, wanted) == wanted) return;
    for (const std::string_view name : defined) wanted ? hidden_.insert(name) : hidden_.erase(hidden_.find(name));
  };
  // An operand has each field once, and so at most two that hide. Others are refused later, and must not take long here.
  int hiding_fields = 0;
  const size_t start = document::OpenDocument(out);
  for (const Field& field : Fields(bson)) {
    bool hides = false;
    const Place inner = PlaceOf(place, field, &hides);
    hide(hides && ++hiding_fields <= 2);
    if (inner != Place::kLiteral && field.value.IsContainer()) {
      document::AppendElementHead(static_cast<uint8_t>(field.value.type()), field.name, out);
      AppendContainer(field.name, field.value.AsDocument(), inner, out);
    } else if (const auto value = inner == Place::kExpression ? Replacement(field.value) : std::nullopt) {
      document::AppendElementHead(static_cast<uint8_t>(value->type()), field.name, out);
      out->append(value->view().bytes());
    } else {
      out->append(field.element);
    }
  }
  hide(false);
  document::CloseDocument(start, out);
}

std::optional<Value> Variables::Replacement(ValueView text) {
  if (text.type() != Type::kString || !text.AsString().starts_with("$$")) return std::nullopt;
  const std::string_view path = text.AsString().substr(2);
  const std::string_view name = path.substr(0, path.find('.'));
  const auto found = expressions_.find(name);
  if (found == expressions_.end() || hidden_.contains(name)) return std::nullopt;
  added_bytes_ += found->second.view().bytes().size();
  if (added_bytes_ > document::kMaxDocumentBytes) return std::nullopt;
  if (name == path) return found->second;
  // $let cannot define a variable of the system, whose name begins with a capital.
  const std::string_view prefix = !name.empty() && name.front() >= 'A' && name.front() <= 'Z' ? "system" : "";
  const Builder let = Builder()
                          .Append("vars", Builder().Append(StrCat(prefix, name), found->second))
                          .Append("in", StrCat("$$", prefix, path));
  return Value(Type::kDocument, Builder().Append("$let", let).Finish());
}

absl::StatusOr<Let> Let::Parse(std::string_view bson) {
  Let let;
  for (const Field& field : Fields(bson)) {
    const auto first = static_cast<uint8_t>(field.name.empty() ? ' ' : field.name[0]);
    if ((first < 'a' || first > 'z') && first < 0x80)
      return Invalid(ErrorKind::kBadSyntax, "let: the name '", field.name, "' must begin with a lower-case letter");
    let.names_.emplace_back(field.name);
  }
  absl::StatusOr<document::Expression> object = document::Expression::Parse(ValueView(Type::kDocument, bson));
  if (!object.ok()) return Annotate(object.status(), "let");
  let.object_ = *std::move(object);
  return let;
}

absl::StatusOr<std::string> Let::ValuesFor(std::string_view document, document::Evaluation* evaluation) const {
  return document::Metered([&]() -> absl::StatusOr<std::string> {
    evaluation->Begin(document);
    const absl::StatusOr<std::optional<ValueView>> values = object_.Evaluate(evaluation);
    if (!values.ok()) return Annotate(values.status(), "let");
    return std::string((*values)->AsDocument());
  });
}

Variables Let::With(std::optional<std::string_view> values) const {
  Variables variables;
  for (const std::string& name : names_) values ? variables.Define(name, std::nullopt) : variables.DefineUnknown(name);
  for (const Field& field : Fields(values.value_or(""))) variables.Define(field.name, field.value);
  return variables;
}

}  // namespace terrane::query
