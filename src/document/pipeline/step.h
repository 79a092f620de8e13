// Internal: a pipeline as a list of steps. Most stages are one step; those of short_forms.h are several.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"
#include "document/collation.h"
#include "document/expression/expression.h"
#include "document/filter.h"
#include "document/pipeline/accumulator.h"
#include "document/pipeline/output.h"
#include "document/projection/field_set.h"
#include "document/projection/transform.h"
#include "document/sort_order.h"
#include "document/value.h"

namespace terrane::query {

class SourcePlan;
class StagePlan;

struct Unwind {
  std::string path;         // without $
  std::string index_field;  // empty: none
  bool keeps_empty = false;
};

struct Redact {
  document::Expression decision;
};

struct Limit {
  int64_t count;
};

struct Skip {
  int64_t count;
};

struct Sort {
  document::SortOrder order;
};

struct Group {
  // The fields that it reads.
  document::FieldSet Needs() const;

  document::Expression id;
  std::vector<Accumulator> accumulators;
};

// kInvalidArgument names the field.
absl::StatusOr<Group> ParseGroup(document::ValueView operand);
absl::StatusOr<Redact> ParseRedact(document::ValueView operand);

struct Step {
  // What becomes of a $group when a pipeline is split.
  enum class Mode {
    kWhole,
    kPartial,  // gives partial results
    kMerge,    // takes partial results
  };

  // How errors name the stage that the user wrote: "stage 3, $count".
  std::string label;
  // The step as a stage: "$group" and its operand.
  std::string name;
  document::Value operand;
  // Parsed from name and operand. Cheap to copy, except for long lists of accumulators.
  std::variant<document::Filter, document::Transform, Unwind, Redact, Limit, Skip, Sort, Group,
               std::shared_ptr<const StagePlan>, std::shared_ptr<const SourcePlan>, std::shared_ptr<const Output>>
      plan;

  Mode mode = Mode::kWhole;
  // For $sort: only so many documents are needed. For $lookup: so many may be enough.
  std::optional<int64_t> needed;
  // For $lookup: the next step takes its array apart, so a document may come several times, each with a part of it.
  bool is_unwound = false;
  // For $bucket with texts, whose order is not known while it is parsed. Null: the step suits any collation.
  std::function<absl::Status(document::Collation)> check_collation{};

  template <typename T>
  const T* As() const {
    return std::get_if<T>(&plan);
  }

  // Null for a step that a Stage runs.
  const SourcePlan* source() const {
    const auto* source = As<std::shared_ptr<const SourcePlan>>();
    return source != nullptr ? source->get() : nullptr;
  }

  // Null unless the step has a StagePlan.
  const StagePlan* stage() const {
    const auto* stage = As<std::shared_ptr<const StagePlan>>();
    return stage != nullptr ? stage->get() : nullptr;
  }

  // The fields of its input that it needs in order to give the fields `later`, and to fail as it would with all.
  document::FieldSet Needs(document::FieldSet later) const;

  // A $match without $expr. It cannot fail.
  bool IsPlainMatch() const {
    const auto* filter = As<document::Filter>();
    return filter != nullptr && !filter->has_expressions();
  }

  // `label` is only used in errors. kInvalidArgument begins with it. `now_ms` is $$NOW in a $match.
  static absl::StatusOr<Step> Parse(std::string label, std::string_view name, document::ValueView operand,
                                    int64_t now_ms);
};

// The same for several steps. A covered plan can give them documents with only these fields.
document::FieldSet FieldsNeededBy(std::span<const Step> steps, document::FieldSet later = document::FieldSet::All());

// Every stage that a user can write, in alphabetical order.
std::span<const std::string_view> AllStages();

// Appends the steps of a stage, with the $sort that it needs before it. `number` counts from 1.
absl::Status ParseStage(int64_t number, document::ValueView stage, int64_t now_ms, std::vector<Step>* steps);

}  // namespace terrane::query
