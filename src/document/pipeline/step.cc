#include "document/pipeline/step.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "common/base/mistake.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/pipeline/field_path.h"
#include "document/pipeline/options.h"
#include "document/pipeline/search_stages.h"
#include "document/pipeline/short_forms.h"
#include "document/pipeline/source.h"
#include "document/pipeline/stage.h"

namespace terrane::query {
namespace {

using document::Field;
using document::Fields;
using document::Type;
using document::Value;
using document::ValueView;

constexpr std::string_view kStages[] = {
    "$addFields", "$bucket",      "$bucketAuto",  "$count",       "$densify", "$documents", "$facet",           "$fill",
    "$geoNear",   "$graphLookup", "$group",       "$limit",       "$lookup",  "$match",     "$merge",           "$out",
    "$project",   "$redact",      "$replaceRoot", "$replaceWith", "$sample",  "$set",       "$setWindowFields", "$skip",
    "$sort",      "$sortByCount", "$unionWith",   "$unset",       "$unwind"};

absl::StatusOr<int64_t> ParseCount(ValueView operand, int64_t least) {
  const std::optional<int64_t> count = operand.ToInt64();
  if (count && *count >= least) return *count;
  return Mistaken({count == 0 ? Flaw::kEmpty : Flaw::kValue}, "needs a whole number of at least ", least);
}

absl::StatusOr<Unwind> ParseUnwind(ValueView operand) {
  Unwind unwind;
  std::optional<ValueView> path = operand;
  if (operand.type() == Type::kDocument) {
    path = std::nullopt;
    for (const Field& field : Fields(operand.AsDocument())) {
      if (field.name == "path") {
        path = field.value;
      } else if (field.name == "includeArrayIndex") {
        if (field.value.type() != Type::kString)
          return Mistaken({Flaw::kType, "includeArrayIndex"}, "includeArrayIndex must be a string");
        unwind.index_field = std::string(field.value.AsString());
        TERRANE_RETURN_IF_ERROR(CheckPath("includeArrayIndex", unwind.index_field));
        if (unwind.index_field.starts_with('$')) return InvalidArgument("includeArrayIndex must not begin with $");
      } else if (field.name == "preserveNullAndEmptyArrays") {
        if (field.value.type() != Type::kBool)
          return Mistaken({Flaw::kType, "preserveNullAndEmptyArrays"}, "preserveNullAndEmptyArrays must be a boolean");
        unwind.keeps_empty = field.value.AsBool();
      } else {
        return Mistaken({Flaw::kUnknown}, "has no option '", field.name, "'");
      }
    }
    if (!path) return Mistaken({Flaw::kMissing, "path"}, "lacks the option 'path'");
  }
  if (path->type() != Type::kString || !path->AsString().starts_with('$')) {
    const Flaw of_type = operand.type() == Type::kDocument ? Flaw::kType : Flaw::kForm;
    return Mistaken({path->type() == Type::kString ? Flaw::kValue : of_type, "path"},
                    "needs a path that begins with $, such as \"$items\"");
  }
  unwind.path = std::string(path->AsString().substr(1));
  TERRANE_RETURN_IF_ERROR(CheckPath("path", unwind.path));
  return unwind;
}

// Whether two accumulators, written as {$sum: "$total"}, get the same value from each document.
bool HaveSameInput(const Accumulator& a, ValueView a_spec, const Accumulator& b, ValueView b_spec) {
  const auto is_plain = [](const Accumulator& accumulator) {
    return accumulator.input && !accumulator.input->depends_on_statement() && !accumulator.n && !accumulator.order &&
           accumulator.fractions.empty();
  };
  const ValueView a_input = Fields(a_spec.AsDocument()).begin()->value;
  const ValueView b_input = Fields(b_spec.AsDocument()).begin()->value;
  return is_plain(a) && is_plain(b) && a_input.type() == b_input.type() && a_input.bytes() == b_input.bytes();
}

// As in MongoDB, a missing value counts as null if `_id` is an object with only one field.
absl::StatusOr<document::Expression> ParseGroupId(ValueView id) {
  absl::StatusOr<document::Expression> parsed = document::Expression::Parse(id);
  if (!parsed.ok() || id.type() != Type::kDocument) return parsed;
  const Fields fields(id.AsDocument());
  if (fields.begin() == fields.end() || ++fields.begin() != fields.end()) return parsed;
  const Field only = *fields.begin();
  if (only.name.starts_with('$')) return parsed;
  const document::Builder or_null =
      document::Builder().Append("$ifNull", document::ArrayBuilder().Add(only.value).Add(ValueView()));
  const std::string object = document::Builder().Append(only.name, or_null).Finish();
  return document::Expression::Parse(ValueView(Type::kDocument, object));
}

template <typename T>
absl::Status Take(absl::StatusOr<T> parsed, Step* step) {
  if (!parsed.ok()) return parsed.status();
  step->plan = *std::move(parsed);
  return absl::OkStatus();
}

absl::Status ParsePlan(std::string_view name, ValueView operand, int64_t now_ms, Step* step) {
  if (document::Transform::Knows(name)) return Take(document::Transform::Parse(name, operand), step);
  if (name == "$unwind") return Take(ParseUnwind(operand), step);
  if (name == "$redact") return Take(ParseRedact(operand), step);
  if (name == "$group") return Take(ParseGroup(operand), step);
  if (name == "$bucketAuto") return Take(ParseBucketAuto(operand), step);
  if (name == "$densify") return Take(ParseDensify(operand), step);
  if (name == "$setWindowFields") return Take(ParseSetWindowFields(operand), step);
  if (name == "$documents") return Take(ParseDocuments(operand), step);
  if (name == "$facet") return Take(ParseFacet(operand, now_ms), step);
  if (name == "$graphLookup") return Take(ParseGraphLookup(operand, now_ms), step);
  if (name == "$lookup") return Take(ParseLookup(operand, now_ms), step);
  if (name == "$unionWith") return Take(ParseUnionWith(operand, now_ms), step);
  if (name == "$out" || name == "$merge") {
    TERRANE_ASSIGN_OR_RETURN(Output output, Output::Parse(name, operand));
    step->plan = std::make_shared<const Output>(std::move(output));
  } else if (name == "$limit") {
    TERRANE_ASSIGN_OR_RETURN(const int64_t count, ParseCount(operand, 1));
    step->plan = Limit{.count = count};
  } else if (name == "$skip") {
    TERRANE_ASSIGN_OR_RETURN(const int64_t count, ParseCount(operand, 0));
    step->plan = Skip{.count = count};
  } else if (name == "$match") {
    if (operand.type() != Type::kDocument) return NeedsObject(operand);
    return Take(document::Filter::Parse(operand.AsDocument(), now_ms), step);
  } else if (name == "$sort") {
    if (operand.type() != Type::kDocument) return NeedsObject(operand);
    TERRANE_ASSIGN_OR_RETURN(
        document::SortOrder order,
        document::SortOrder::Parse(operand.AsDocument(), document::SortOrder::Repeated::kLastDirection));
    step->plan = Sort{.order = std::move(order)};
  } else {
    return InvalidArgument("is not supported");
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<Group> ParseGroup(ValueView operand) {
  if (operand.type() != Type::kDocument) return NeedsObject(operand);
  std::optional<document::Expression> id;
  std::vector<Accumulator> accumulators;
  ValueView last_spec;
  absl::flat_hash_set<std::string> names;
  for (const Field& field : Fields(operand.AsDocument())) {
    if (!names.insert(std::string(field.name)).second)
      return InvalidArgument("field '", field.name, "' is there twice");
    if (field.name == "_id") {
      absl::StatusOr<document::Expression> parsed = ParseGroupId(field.value);
      if (!parsed.ok()) return Annotate(parsed.status(), "field '_id'");
      id = *std::move(parsed);
      continue;
    }
    if (field.name.empty() || field.name[0] == '$' || field.name.find('.') != field.name.npos) {
      return Mistaken({field.name.starts_with('$') ? Flaw::kDollar : Flaw::kDot, "", "$group"}, "field '", field.name,
                      "': a name must not be empty, begin with $ or contain a dot");
    }
    absl::StatusOr<Accumulator> accumulator = Accumulator::Parse(field.name, field.value);
    if (!accumulator.ok()) return Annotate(accumulator.status(), StrCat("field '", field.name, "'"));
    accumulator->repeats_input =
        !accumulators.empty() && HaveSameInput(accumulators.back(), last_spec, *accumulator, field.value);
    accumulators.push_back(*std::move(accumulator));
    last_spec = field.value;
  }
  if (!id)
    return Mistaken({Flaw::kMissing, "_id"},
                    "lacks the field '_id', which names the groups; null makes one group of all documents");
  return Group{.id = *std::move(id), .accumulators = std::move(accumulators)};
}

document::FieldSet Group::Needs() const {
  document::FieldSet fields;
  fields.Add(id);
  for (const Accumulator& accumulator : accumulators) {
    if (accumulator.input) fields.Add(*accumulator.input);
    if (accumulator.order) fields.Add(*accumulator.order);
  }
  return fields;
}

document::FieldSet Step::Needs(document::FieldSet later) const {
  if (const auto* filter = As<document::Filter>()) return later.Add(*filter);
  if (const auto* transform = As<document::Transform>()) return transform->Needs(later);
  if (const auto* unwind = As<Unwind>()) return later.AddPath(unwind->path);
  if (const auto* sort = As<Sort>()) return later.Add(sort->order);
  if (const auto* group = As<Group>(); group != nullptr && mode != Mode::kMerge) return group->Needs();
  if (As<Skip>() != nullptr || As<Limit>() != nullptr) return later;
  if (stage() != nullptr) return stage()->Needs(std::move(later));
  return source() != nullptr ? source()->Needs(std::move(later)) : document::FieldSet::All();
}

document::FieldSet FieldsNeededBy(std::span<const Step> steps, document::FieldSet later) {
  for (size_t i = steps.size(); i > 0; --i) later = steps[i - 1].Needs(std::move(later));
  return later;
}

std::span<const std::string_view> AllStages() {
  return kStages;
}

absl::StatusOr<Step> Step::Parse(std::string label, std::string_view name, ValueView operand, int64_t now_ms) {
  Step step;
  step.label = std::move(label);
  step.name = std::string(name);
  step.operand = Value(operand);
  TERRANE_RETURN_IF_ERROR(Annotate(MadeIn(name, ParsePlan(name, operand, now_ms, &step)), step.label));
  return step;
}

absl::Status ParseStage(int64_t number, ValueView stage, int64_t now_ms, std::vector<Step>* steps) {
  const std::string place = StrCat("stage ", number);
  const Fields fields(stage.type() == Type::kDocument ? stage.AsDocument() : std::string_view());
  auto first = fields.begin();
  if (first == fields.end()) {
    return InvalidArgument(place, " must be an object with the name of a stage, such as {\"$match\": {}}");
  }
  const Field only = *first;
  if (++first != fields.end()) {
    return Mistaken({Flaw::kConflict, "", "stage"}, place, " must have one field, but has '", only.name, "' and '",
                    first->name, "'");
  }
  const std::string label = StrCat(place, ", ", only.name);
  TERRANE_RETURN_IF_ERROR(Annotate(RefuseSearchStage(only.name), label));
  if (std::ranges::find(kStages, only.name) == std::end(kStages)) return InvalidArgument(label, ": is not supported");
  if (only.name == "$documents" && number != 1)
    return Mistaken({Flaw::kPlace, "", "$documents"}, label, ": must be the first stage");
  const absl::StatusOr<std::vector<WrittenStage>> parts = LongForm(only.name, only.value);
  if (!parts.ok()) return Annotate(MadeIn(only.name, parts.status()), label);
  for (const WrittenStage& part : *parts) {
    TERRANE_ASSIGN_OR_RETURN(Step step, Step::Parse(label, part.name, part.operand, now_ms));
    step.check_collation = part.check_collation;
    if (const StagePlan* plan = step.stage(); plan != nullptr && !plan->input_order.parts().empty()) {
      const Value order(Type::kDocument, plan->input_order.ToBson());
      TERRANE_ASSIGN_OR_RETURN(steps->emplace_back(), Step::Parse(label, "$sort", order, now_ms));
    }
    steps->push_back(std::move(step));
  }
  return absl::OkStatus();
}

}  // namespace terrane::query
