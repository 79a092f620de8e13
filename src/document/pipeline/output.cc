#include "document/pipeline/output.h"

#include <algorithm>
#include <array>

#include "common/base/mistake.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/pipeline/field_path.h"
#include "document/pipeline/options.h"
#include "document/update.h"

namespace terrane::query {
namespace {

using document::Field;
using document::Fields;
using document::Type;
using document::ValueView;

constexpr size_t kMostMergeFields = 32;  // of an index

absl::Status ParseOn(ValueView on, Output* output) {
  const auto add = [output, on](ValueView path) {
    if (path.type() != Type::kString)
      return Mistaken({Flaw::kType, on.type() == Type::kArray ? "element" : "on"},
                      "on must be a path or an array of paths");
    if (output->on.size() == kMostMergeFields) return InvalidArgument("on has more than ", kMostMergeFields, " paths");
    if (std::ranges::find(output->on, path.AsString()) != output->on.end())
      return Mistaken({Flaw::kConflict, "on"}, "on has '", path.AsString(), "' twice");
    return CheckPath("on", output->on.emplace_back(path.AsString()));
  };
  if (on.type() != Type::kArray) return add(on);
  for (const Field& element : Fields(on.AsDocument())) TERRANE_RETURN_IF_ERROR(add(element.value));
  return output->on.empty() ? InvalidArgument("on needs at least one path") : absl::OkStatus();
}

absl::Status ParseUpdateStages(std::string_view stages, std::optional<std::string_view> let, Output* output) {
  document::Builder variables;
  const document::Value root = document::Value::String("$$ROOT");
  variables.Append("new", root);
  for (const Field& field : Fields(let.value_or(""))) {
    if (field.name != "new") {
      variables.AppendElement(field.element);
    } else if (!Equal(field.value, root)) {
      return Mistaken({Flaw::kValue, "let"}, "let: the variable 'new' can only be \"$$ROOT\"");
    }
  }
  TERRANE_ASSIGN_OR_RETURN(output->let, Let::Parse(variables.Finish()));
  output->when_matched = Output::Matched::kPipeline;
  output->stages = stages;
  Variables unknown = output->let->With(std::nullopt);
  return Annotate(document::Update::ParsePipeline(unknown.InPipeline(stages)).status(), "whenMatched");
}

// `names` are in the order of the enum.
template <typename Enum, size_t kCount>
bool ReadChoice(ValueView value, const std::array<std::string_view, kCount>& names, Enum* choice) {
  const auto found = value.type() == Type::kString ? std::ranges::find(names, value.AsString()) : names.end();
  if (found != names.end()) *choice = static_cast<Enum>(found - names.begin());
  return found != names.end();
}

absl::Status ParseMergeOptions(ValueView operand, Output* output) {
  constexpr std::array<std::string_view, 4> kMatched = {"merge", "replace", "keepExisting", "fail"};
  constexpr std::array<std::string_view, 3> kNotMatched = {"insert", "discard", "fail"};
  Options options(operand, {"into", "on?", "let?", "whenMatched?", "whenNotMatched?"});
  const std::optional<std::string_view> let = options.Object("let");
  TERRANE_RETURN_IF_ERROR(options.status());
  if (const std::optional<ValueView> on = options.Any("on")) TERRANE_RETURN_IF_ERROR(ParseOn(*on, output));
  const std::optional<ValueView> matched = options.Any("whenMatched");
  if (matched && matched->type() == Type::kArray) {
    TERRANE_RETURN_IF_ERROR(ParseUpdateStages(matched->AsDocument(), let, output));
  } else if (matched && !ReadChoice(*matched, kMatched, &output->when_matched)) {
    return Mistaken({matched->type() == Type::kString ? Flaw::kValue : Flaw::kType, "whenMatched"},
                    "whenMatched must be merge, replace, keepExisting, fail or an array of stages");
  } else if (let) {
    return Mistaken({Flaw::kConflict, "let"}, "has the option 'let', which needs an array of stages in whenMatched");
  }
  const std::optional<ValueView> not_matched = options.Any("whenNotMatched");
  if (not_matched && !ReadChoice(*not_matched, kNotMatched, &output->when_not_matched))
    return InvalidArgument("whenNotMatched must be insert, discard or fail");
  const bool changes_matches =
      output->when_matched != Output::Matched::kKeepExisting && output->when_matched != Output::Matched::kFail;
  if (changes_matches || output->when_not_matched == Output::NotMatched::kInsert) return absl::OkStatus();
  return Mistaken({Flaw::kConflict, "whenNotMatched"},
                  "whenNotMatched must be insert if whenMatched is keepExisting or fail");
}

}  // namespace

absl::StatusOr<Output> Output::Parse(std::string_view name, ValueView operand) {
  Output output;
  TERRANE_ASSIGN_OR_RETURN(output.target, document::TargetOf({.name = name, .value = operand, .element = {}}));
  output.replaces_collection = name == "$out";
  if (!output.replaces_collection && operand.type() == Type::kDocument)
    TERRANE_RETURN_IF_ERROR(ParseMergeOptions(operand, &output));
  return output;
}

absl::StatusOr<std::string> Output::UpdateFor(std::string_view result, document::Evaluation* evaluation) const {
  TERRANE_ASSIGN_OR_RETURN(const std::string values, let->ValuesFor(result, evaluation));
  Variables variables = let->With(values);
  variables.Define("NOW", document::Value::Date(evaluation->now_ms()).view());  // each update is a statement of its own
  std::string update = variables.InPipeline(stages);
  TERRANE_RETURN_IF_ERROR(variables.status());
  return update;
}

}  // namespace terrane::query
