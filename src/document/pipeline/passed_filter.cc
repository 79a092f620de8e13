#include "document/pipeline/passed_filter.h"

#include <algorithm>
#include <functional>

#include "common/base/strings.h"
#include "document/builder.h"

namespace terrane::query {
namespace {

using document::Builder;
using document::Field;
using document::Fields;
using document::FindDirect;
using document::Type;
using document::ValueView;

// The new path of a condition; empty: it has none.
using NewPath = std::function<std::string(const Field&)>;

std::optional<std::string> WithNewPaths(std::string_view filter, const NewPath& new_path) {
  Builder result;
  for (const Field& field : Fields(filter)) {
    if (field.name != "$and" && field.name != "$or" && field.name != "$nor") {
      const std::string path = field.name.starts_with('$') ? "" : new_path(field);
      if (path.empty() || path.starts_with('$')) return std::nullopt;
      result.Append(path, field.value);
      continue;
    }
    document::ArrayBuilder parts;
    for (const Field& part : Fields(field.value.AsDocument())) {
      const std::optional<std::string> renamed = WithNewPaths(part.value.AsDocument(), new_path);
      if (!renamed) return std::nullopt;
      parts.AddDocument(*renamed);
    }
    result.Append(field.name, parts);
  }
  return result.Finish();
}

// "a" for the expression "$a". Filters and expressions read longer paths differently.
std::string CopiedField(std::optional<ValueView> expression) {
  if (!expression || expression->type() != Type::kString || !expression->AsString().starts_with('$')) return "";
  const std::string_view name = expression->AsString().substr(1);
  return name.find_first_of("$.") == name.npos ? std::string(name) : "";
}

// Whether the condition cannot tell the values of one group apart: 1 and 1.0, or null and nothing.
bool TreatsGroupAlike(ValueView condition) {
  constexpr Type kPlain[] = {Type::kString, Type::kObjectId, Type::kDate, Type::kBool, Type::kBinary};
  constexpr std::string_view kComparisons[] = {"$eq", "$gt", "$gte", "$in", "$lt", "$lte"};
  if (!condition.IsContainer()) return condition.IsNumber() || std::ranges::count(kPlain, condition.type()) > 0;
  bool alike = true;
  for (const Field& part : Fields(condition.AsDocument())) {
    alike = alike && (condition.type() == Type::kArray || std::ranges::count(kComparisons, part.name) > 0) &&
            TreatsGroupAlike(part.value);
  }
  return alike;
}

}  // namespace

std::optional<std::string> FilterBeforeRenaming(const Step& step, std::string_view filter) {
  const bool groups = step.As<Group>() != nullptr;
  if (!groups && step.name != "$project" && step.name != "$addFields" && step.name != "$set") return std::nullopt;
  const std::string_view operand = step.operand.view().AsDocument();
  return WithNewPaths(filter, [&](const Field& condition) -> std::string {
    const std::string_view first = condition.name.substr(0, condition.name.find('.'));
    const std::string_view rest = condition.name.substr(first.size());
    const std::optional<ValueView> value = FindDirect(operand, first);
    if (!groups) return CopiedField(value).empty() ? "" : StrCat(CopiedField(value), rest);
    if (first != "_id" || !value || !TreatsGroupAlike(condition.value) || rest.starts_with(".$")) return "";
    if (rest.empty()) return CopiedField(value);
    return value->type() == Type::kDocument ? CopiedField(FindDirect(value->AsDocument(), rest.substr(1))) : "";
  });
}

std::optional<std::string> FilterInside(std::string_view path, std::string_view filter) {
  return WithNewPaths(filter, [prefix = StrCat(path, ".")](const Field& condition) {
    return std::string(condition.name.starts_with(prefix) ? condition.name.substr(prefix.size()) : "");
  });
}

bool FilterOtherCollection(std::string_view filter, int64_t now_ms, Step* step) {
  constexpr size_t kMostReparsedBytes = 16 << 10;
  const ValueView operand = step->operand;
  // Each level of pipelines would double the time for parsing.
  const auto has = [&](std::string_view text) { return operand.bytes().find(text) != std::string_view::npos; };
  if (operand.bytes().size() + filter.size() > kMostReparsedBytes || has("$lookup") || has("$unionWith")) return false;
  Builder options;
  document::ArrayBuilder stages;
  if (!operand.IsContainer()) options.Append("coll", operand);
  for (const Field& option : Fields(operand.IsContainer() ? operand.AsDocument() : std::string_view())) {
    if (option.name != "pipeline") {
      options.AppendElement(option.element);
    } else if (option.value.IsContainer()) {
      for (const Field& stage : Fields(option.value.AsDocument())) stages.Add(stage.value);
    }
  }
  options.Append("pipeline", stages.Add(Builder().AppendDocument("$match", filter)));
  absl::StatusOr<Step> parsed =
      Step::Parse(step->label, step->name, document::Value::Document(options.Finish()), now_ms);
  if (!parsed.ok()) return false;
  *step = *std::move(parsed);
  return true;
}

}  // namespace terrane::query
