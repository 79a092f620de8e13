#include "document/pipeline/rewrite.h"

#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/filter/expression_errors.h"
#include "document/pipeline/failing_filter.h"
#include "document/pipeline/passed_filter.h"
#include "document/pipeline/source.h"
#include "document/pipeline/variables.h"
#include "document/search/ranked_filter.h"
#include "document/validate.h"

namespace terrane::query {
namespace {

using document::Builder;
using document::Field;
using document::Fields;
using document::Type;
using document::Value;
using document::ValueView;

// The time for moving conditions grows with the product of these and the number of stages. A $match beyond them stays
// where it is.
constexpr size_t kMaxConditions = 500;
constexpr size_t kMaxConditionFields = 20;
// So often a pipeline tries to translate a condition, which costs as much as parsing it.
constexpr int kMaxTranslations = 32;

// A part of a $match that every result must meet.
struct Condition {
  std::string label;
  std::string filter;
  // The top-level fields that it reads. nullopt: it may read others too.
  std::optional<std::vector<std::string>> fields;
};

std::string_view FirstComponent(std::string_view path) {
  return path.substr(0, path.find('.'));
}

// Adds the top-level fields that a filter reads. False: they are not known, or too many.
bool AddFilterFields(std::string_view filter, std::vector<std::string>* fields) {
  for (const Field& field : Fields(filter)) {
    if (field.name == "$and" || field.name == "$or" || field.name == "$nor") {
      if (field.value.type() != Type::kArray) return false;
      for (const Field& part : Fields(field.value.AsDocument())) {
        if (part.value.type() != Type::kDocument || !AddFilterFields(part.value.AsDocument(), fields)) return false;
      }
      continue;
    }
    if (field.name.starts_with('$')) return false;
    const std::string_view name = FirstComponent(field.name);
    if (std::ranges::find(*fields, name) != fields->end()) continue;
    if (fields->size() == kMaxConditionFields) return false;
    fields->emplace_back(name);
  }
  return true;
}

// Takes a filter apart. False: it has more than `most` conditions.
bool AddConditions(const std::string& label, std::string_view filter, size_t most, std::vector<Condition>* conditions) {
  for (const Field& field : Fields(filter)) {
    if (field.name == "$and") {
      for (const Field& part : Fields(field.value.AsDocument())) {
        if (!AddConditions(label, part.value.AsDocument(), most, conditions)) return false;
      }
      continue;
    }
    if (conditions->size() == most) return false;
    Condition& condition = conditions->emplace_back();
    condition.label = label;
    condition.filter = Builder().AppendElement(field.element).Finish();
    std::vector<std::string> fields;
    if (AddFilterFields(condition.filter, &fields)) condition.fields = std::move(fields);
  }
  return true;
}

bool IsZero(ValueView value) {
  if (value.type() == Type::kBool) return !value.AsBool();
  return value.IsNumber() && Equal(value, Value::Int32(0));
}

// Whether the value of a field of $project is 0, or like {b: 0, c: {d: 0}}.
bool OnlyLeavesOut(ValueView value) {
  if (value.type() != Type::kDocument) return IsZero(value);
  bool any = false;
  for (const Field& field : Fields(value.AsDocument())) {
    if (field.name.starts_with('$') || !OnlyLeavesOut(field.value)) return false;
    any = true;
  }
  return any;
}

bool IsFilter(const Step& step) {
  return step.As<document::Filter>() != nullptr;
}

bool IsJoin(const Step& step) {
  return step.source() != nullptr && !step.source()->joined_path.empty();
}

// Which top-level fields the results of a step have just as the document had them from which the result comes.
class Untouched {
 public:
  explicit Untouched(const Step& step) {
    const ValueView operand = step.operand;
    if (step.As<Sort>() != nullptr || step.As<document::Filter>() != nullptr) {
      by_default_ = true;
      whole_ = true;
    } else if (const Unwind* unwind = step.As<Unwind>()) {
      by_default_ = true;
      Except(unwind->path);
      Except(unwind->index_field);
    } else if (step.name == "$unset") {
      by_default_ = true;
      if (operand.type() == Type::kString) Except(operand.AsString());
      if (operand.type() != Type::kArray) return;
      for (const Field& path : Fields(operand.AsDocument())) Except(path.value.AsString());
    } else if (step.name == "$addFields" || step.name == "$set") {
      by_default_ = true;
      for (const Field& field : Fields(operand.AsDocument())) Except(field.name);
    } else if (step.name == "$project") {
      ReadProjection(operand.AsDocument());
    } else if (IsJoin(step)) {
      by_default_ = true;
      Except(step.source()->joined_path);
    }
  }

  bool Allows(const Condition& condition) const {
    if (whole_) return true;
    // A condition without fields must not pass a stage that adds documents.
    if (!condition.fields || condition.fields->empty()) return false;
    return std::ranges::all_of(*condition.fields, [&](const std::string& name) {
      return exceptions_.contains(name) ? !by_default_ : by_default_;
    });
  }

 private:
  void Except(std::string_view path) { exceptions_.emplace(FirstComponent(path)); }

  // {a: 0} leaves out, and all else stays. Otherwise only what is there with 1 certainly stays, and `_id`.
  void ReadProjection(std::string_view operand) {
    const auto is_flag = [](ValueView value) { return value.type() == Type::kBool || value.IsNumber(); };
    const auto keeps_id = [&](const Field& field) {
      return field.name == "_id" && is_flag(field.value) && !IsZero(field.value);
    };
    // {_id: 1} alone keeps nothing else.
    bool leaves_out = false;
    by_default_ = true;
    for (const Field& field : Fields(operand)) {
      if (keeps_id(field)) continue;
      leaves_out = true;
      by_default_ = by_default_ && OnlyLeavesOut(field.value);
    }
    by_default_ = by_default_ && leaves_out;
    bool names_id = false;
    for (const Field& field : Fields(operand)) {
      names_id = names_id || FirstComponent(field.name) == "_id";
      const bool stays = is_flag(field.value) && !IsZero(field.value) && field.name.find('.') == field.name.npos;
      if (by_default_ != stays) Except(field.name);
    }
    if (!by_default_ && !names_id) Except("_id");
  }

  bool whole_ = false;  // the documents do not change at all
  bool by_default_ = false;
  absl::flat_hash_set<std::string> exceptions_;
};

// One filter for all conditions: {a: 1, b: 2}, or with $and if two have the same name.
std::string Join(const std::vector<Condition>& conditions) {
  Builder flat;
  document::ArrayBuilder all;
  absl::flat_hash_set<std::string> names;
  for (const Condition& condition : conditions) {
    const Field only = *Fields(condition.filter).begin();
    names.emplace(only.name);
    flat.AppendElement(only.element);
    all.AddDocument(condition.filter);
  }
  return names.size() == conditions.size() ? flat.Finish() : Builder().Append("$and", all).Finish();
}

// Whether a filter is small and flat enough to travel as part of a pipeline.
bool FitsIntoPipeline(const std::string& filter) {
  const std::string pipeline = Builder().Append("", Builder().AppendDocument("", filter)).Finish();
  return document::ValidateStructure(pipeline).ok();
}

absl::Status AppendMatch(const std::string& label, const std::string& filter, int64_t now_ms,
                         std::vector<Step>* steps) {
  TERRANE_ASSIGN_OR_RETURN(Step step, Step::Parse(label, "$match", Value::Document(filter), now_ms));
  steps->push_back(std::move(step));
  return absl::OkStatus();
}

// Appends one $match for all conditions if that is possible, and else one for each.
absl::Status AppendMatches(const std::vector<Condition>& conditions, int64_t now_ms, std::vector<Step>* steps) {
  if (conditions.empty()) return absl::OkStatus();
  if (const std::string joined = Join(conditions); FitsIntoPipeline(joined)) {
    return AppendMatch(conditions[0].label, joined, now_ms, steps);
  }
  for (const Condition& condition : conditions) {
    TERRANE_RETURN_IF_ERROR(AppendMatch(condition.label, condition.filter, now_ms, steps));
  }
  return absl::OkStatus();
}

// The $unwind that takes apart just the array of a $lookup, or null.
const Unwind* UnwindOf(const Step& join, const Step& next) {
  const auto* const unwind = next.As<Unwind>();
  const bool fits =
      IsJoin(join) && unwind != nullptr && unwind->path == join.source()->joined_path && unwind->index_field.empty();
  return fits ? unwind : nullptr;
}

// For a step that changes the fields of the condition. Returns whether the condition now belongs before it.
bool Translate(int64_t now_ms, Step* step, Condition* condition) {
  if (!condition->fields || condition->fields->empty()) return false;
  if (step->name == "$unionWith") return FilterOtherCollection(condition->filter, now_ms, step);
  std::optional<std::string> renamed = FilterBeforeRenaming(*step, condition->filter);
  std::vector<std::string> fields;
  if (!renamed || !AddFilterFields(*renamed, &fields)) return false;
  condition->filter = *std::move(renamed);
  condition->fields = std::move(fields);
  return true;
}

void NarrowJoin(int64_t now_ms, Step* join, const Step& next, const Condition& condition) {
  const Unwind* const unwind = UnwindOf(*join, next);
  if (unwind == nullptr || unwind->keeps_empty) return;
  if (const auto inside = FilterInside(unwind->path, condition.filter)) FilterOtherCollection(*inside, now_ms, join);
}

void MoveSorts(std::vector<Step>& steps) {
  for (size_t i = 1; i < steps.size(); ++i) {
    const auto* const sort = steps[i].As<Sort>();
    if (sort == nullptr) continue;
    std::vector<std::string> fields;
    for (const document::SortOrder::Part& part : sort->order.parts()) fields.emplace_back(FirstComponent(part.path));
    const Condition read{.fields = std::move(fields)};
    for (size_t at = i; at > 0 && IsJoin(steps[at - 1]) && Untouched(steps[at - 1]).Allows(read); --at)
      std::swap(steps[at - 1], steps[at]);
  }
}

// Like NeededDocuments, if every $match and $unwind gave one result for each document.
std::optional<int64_t> ProbablyNeeded(std::span<const Step> steps) {
  const auto counts = std::ranges::find_if(steps, [](const Step& step) {
    return step.As<document::Filter>() == nullptr && step.As<document::Transform>() == nullptr &&
           step.As<Unwind>() == nullptr && !IsJoin(step);
  });
  return NeededDocuments({counts, steps.end()});
}

absl::Status MoveMatches(int64_t now_ms, std::vector<Step>* steps) {
  std::vector<Step> others;
  std::vector<Untouched> untouched;  // by the others
  // conditions[i] stand before others[i].
  std::vector<std::vector<Condition>> conditions(1);
  size_t left = kMaxConditions;
  const auto keep = [&](Step step) {
    untouched.emplace_back(step);
    others.push_back(std::move(step));
    conditions.emplace_back();
  };
  auto move = [&, translations = kMaxTranslations](Condition condition) mutable {
    size_t place = others.size();
    while (place > 0 && (untouched[place - 1].Allows(condition) ||
                         (--translations > 0 && Translate(now_ms, &others[place - 1], &condition))))
      --place;
    if (place > 1 && translations > 0 && conditions[place - 1].empty())
      NarrowJoin(now_ms, &others[place - 2], others[place - 1], condition);
    conditions[place].push_back(std::move(condition));
  };
  for (Step& step : *steps) {
    std::vector<Condition> parts;
    // A collation holds for its whole filter, and for no other.
    if (step.As<document::Filter>() == nullptr ||
        document::FindDirect(step.operand.view().AsDocument(), document::kCollationOperator) ||
        !AddConditions(step.label, step.operand.view().AsDocument(), left, &parts)) {
      keep(std::move(step));
      continue;
    }
    left -= parts.size();
    std::vector<Condition> staying;
    for (Condition& condition : parts) {
      if (document::FilterHas(condition.filter, "$expr") ||
          document::FilterHas(condition.filter, document::kExprErrorsOperator)) {
        staying.push_back(std::move(condition));
        continue;
      }
      move(std::move(condition));
    }
    std::vector<Step> rest;
    TERRANE_RETURN_IF_ERROR(AppendMatches(staying, now_ms, &rest));
    for (Step& match : rest) keep(std::move(match));
  }
  steps->clear();
  for (size_t i = 0; i <= others.size(); ++i) {
    TERRANE_RETURN_IF_ERROR(AppendMatches(conditions[i], now_ms, steps));
    if (i < others.size()) steps->push_back(std::move(others[i]));
  }
  return absl::OkStatus();
}

// The parts of a $match with $expr, in the order in which they are checked. Empty: it must stay as it is.
std::vector<Condition> PartsOfExpressions(const Step& step, size_t most, int64_t now_ms) {
  const std::string_view filter = step.operand.view().AsDocument();
  std::vector<Condition> parts;
  if (document::FindDirect(filter, document::kCollationOperator) ||
      document::FilterHas(filter, document::kExprErrorsOperator) ||
      !AddConditions(step.label, WithSeparateExpressions(filter), most, &parts))
    return {};
  for (Condition& part : parts) {
    const absl::StatusOr<document::Filter> parsed = document::Filter::Parse(part.filter, now_ms);
    if (!parsed.ok()) return {};
    document::FieldSet fields;
    part.fields.reset();
    if (fields.Add(*parsed).is_all() || fields.names().size() > kMaxConditionFields) continue;
    std::erase(part.fields.emplace(fields.names()), kUnknownVariables);
  }
  return parts;
}

// Steps with what they leave untouched, while conditions with $expr are put between them.
class PlacedSteps {
 public:
  void Append(Step step) { Insert(steps_.size(), std::move(step)); }
  std::vector<Step> Take() { return std::move(steps_); }

  // Appends the match, or puts its parts where they belong. `ends_early`: a $limit follows.
  absl::Status Place(Step match, std::vector<Condition> parts, bool ends_early, int64_t now_ms) {
    std::map<size_t, std::vector<Condition>, std::greater<>> by_place;
    for (Condition& part : parts) {
      size_t place = FirstPlace(part, ends_early);
      // The earlier parts protect it from documents for which it fails.
      if (!by_place.empty() && CanFail(part.filter)) place = std::max(place, by_place.begin()->first);
      by_place[place].push_back(std::move(part));
    }
    if (by_place.empty() || by_place.rbegin()->first == steps_.size()) {
      Append(std::move(match));
      return absl::OkStatus();
    }
    for (const auto& [place, conditions] : by_place) {
      std::vector<Step> matches;
      TERRANE_RETURN_IF_ERROR(AppendMatches(conditions, now_ms, &matches));
      for (size_t i = 0; i < matches.size(); ++i) Insert(place + i, std::move(matches[i]));
    }
    return absl::OkStatus();
  }

 private:
  void Insert(size_t place, Step step) {
    untouched_.emplace(untouched_.begin() + static_cast<ptrdiff_t>(place), step);
    steps_.insert(steps_.begin() + static_cast<ptrdiff_t>(place), std::move(step));
  }

  size_t FirstPlace(const Condition& condition, bool ends_early) const {
    const bool can_fail = CanFail(condition.filter);
    // A condition that joins $text or $near could not report its errors.
    const auto* const first = steps_.front().As<document::Filter>();
    const bool is_ranked = first != nullptr && document::RankingOf(*first) != nullptr;
    size_t place = steps_.size();
    for (; place > 0 && untouched_[place - 1].Allows(condition); --place) {
      const Step& step = steps_[place - 1];
      const bool passes_all =
          step.As<document::Transform>() != nullptr || IsJoin(step) || (step.As<Sort>() != nullptr && !ends_early);
      if (can_fail && (!passes_all || is_ranked)) break;
    }
    while (place < steps_.size() && IsFilter(steps_[place])) ++place;
    return place;
  }

  std::vector<Step> steps_;
  std::vector<Untouched> untouched_;
};

// After MoveMatches, so that the other conditions are where they protect these.
absl::Status MoveExpressions(int64_t now_ms, std::vector<Step>* steps) {
  const auto has_expressions = [](const Step& step) { return IsFilter(step) && !step.IsPlainMatch(); };
  const auto first_other = std::ranges::find_if_not(*steps, IsFilter);
  if (std::none_of(first_other, steps->end(), has_expressions)) return absl::OkStatus();
  PlacedSteps placed;
  size_t left = kMaxConditions;
  for (auto step = steps->begin(); step != steps->end(); ++step) {
    if (step < first_other || !has_expressions(*step)) {
      placed.Append(std::move(*step));
      continue;
    }
    std::vector<Condition> parts = PartsOfExpressions(*step, left, now_ms);
    left -= parts.size();
    const bool ends_early = std::any_of(step, steps->end(), [](const Step& one) { return one.As<Limit>() != nullptr; });
    TERRANE_RETURN_IF_ERROR(placed.Place(std::move(*step), std::move(parts), ends_early, now_ms));
  }
  *steps = placed.Take();
  return absl::OkStatus();
}

// So a $project or $sort before $count does not keep the shards from counting.
void DropUnnoticedSteps(std::vector<Step>* steps) {
  document::FieldSet later = document::FieldSet::All();
  for (auto step = steps->end(); step != steps->begin();) {
    const auto* const transform = (--step)->As<document::Transform>();
    const bool selects = transform != nullptr && !transform->computes();
    const bool sorts_for_group =
        step->As<Sort>() != nullptr && step + 1 != steps->end() && step[1].As<Group>() != nullptr;
    if ((selects || sorts_for_group) && !later.is_all() && later.names().empty()) {
      step = steps->erase(step);
    } else {
      later = step->Needs(std::move(later));
    }
  }
}

}  // namespace

absl::Status Rewrite(int64_t now_ms, std::vector<Step>* steps) {
  TERRANE_RETURN_IF_ERROR(MoveMatches(now_ms, steps));
  TERRANE_RETURN_IF_ERROR(MoveExpressions(now_ms, steps));
  DropUnnoticedSteps(steps);
  MoveSorts(*steps);
  for (size_t i = 0; i < steps->size(); ++i) {
    Step& step = (*steps)[i];
    const std::span<const Step> later = std::span(*steps).subspan(i + 1);
    if (step.As<Sort>() != nullptr) step.needed = NeededDocuments(later);
    if (IsJoin(step)) step.needed = ProbablyNeeded(later);
    step.is_unwound = !later.empty() && UnwindOf(step, later[0]) != nullptr;
  }
  return absl::OkStatus();
}

std::optional<int64_t> NeededDocuments(std::span<const Step> steps) {
  int64_t skipped = 0;
  for (const Step& step : steps) {
    if (const Skip* skip = step.As<Skip>()) {
      if (__builtin_add_overflow(skipped, skip->count, &skipped)) return std::nullopt;
    } else if (const Limit* limit = step.As<Limit>()) {
      int64_t needed = 0;
      return __builtin_add_overflow(skipped, limit->count, &needed) ? std::nullopt : std::optional(needed);
    } else if (step.As<document::Transform>() == nullptr && !IsJoin(step)) {
      return std::nullopt;
    }
  }
  return std::nullopt;
}

}  // namespace terrane::query
