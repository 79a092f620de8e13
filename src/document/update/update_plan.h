// Internal: a parsed update, and what its operators do to one value.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "document/collation.h"
#include "document/filter.h"
#include "document/projection/transform.h"
#include "document/sort_order.h"
#include "document/update.h"
#include "document/update/update_paths.h"
#include "document/update/update_tree.h"
#include "document/value.h"

namespace terrane::document {

// The steps of $bit.
struct BitStep {
  enum class Op { kAnd, kOr, kXor };
  Op op;
  Value number;  // int or long
};

// $sort of $push.
struct ElementOrder {
  bool by_fields = false;
  SortOrder fields;         // of elements that are objects
  bool descending = false;  // by value
};

struct UpdateAction {
  enum class Kind {
    kSet,
    kSetOnInsert,
    kUnset,
    kInc,
    kMul,
    kMin,
    kMax,
    kBit,
    kRename,
    kPush,
    kAddToSet,
    kPop,
    kPull,
    kPullAll,
    kCurrentDate,
    kCurrentTimestamp,
  };

  Kind kind;
  std::string op;    // "$inc", for messages
  std::string path;  // for kRename: the new path
  Value operand;
  std::string source;                // kRename: the old path
  std::vector<Value> elements;       // kPush, kAddToSet, kPullAll; for kPullAll in order
  std::optional<int64_t> position;   // kPush
  std::optional<ElementOrder> sort;  // kPush
  std::optional<int64_t> slice;      // kPush
  bool from_front = false;           // kPop
  std::optional<Filter> filter;      // kPull
  std::vector<BitStep> bits;         // kBit
  Collation collation;
};

struct UpdatePlan {
  Collation collation;
  bool is_replacement = false;
  std::string replacement;
  std::vector<UpdateAction> actions;
  ArrayFilters array_filters;
  PathNode root;  // refers to the actions and filters
  std::vector<std::string> paths;
  bool uses_match = false;        // a path contains $
  std::vector<Transform> stages;  // of a pipeline; then there is nothing else
};

// Reads one operator with its fields, such as $set: {a: 1}, and adds its actions and paths to the plan.
absl::Status ParseOperator(const Field& op, UpdatePlan* plan);

// Reads the stages of a pipeline into the plan.
absl::Status ParseStages(std::string_view bson_array, UpdatePlan* plan);
// Returns what the stages make of the document. They can change every field, also `_id`.
absl::StatusOr<std::string> ApplyStages(const UpdatePlan& plan, std::string_view old_doc, int64_t wall_ms);

// Where and when the actions of a plan are applied.
struct UpdateSetting {
  bool insert = false;            // for $setOnInsert
  int64_t wall_ms = 0;            // for $currentDate
  NextTimestamp next_timestamp;   // for $currentDate; may be null
  std::optional<size_t> matched;  // the element that $ stands for
};

// Changes the value at the action's path. kInvalidArgument says why it cannot: "it is of type string". Not for kUnset
// and kRename.
absl::Status ChangeValue(const UpdateAction& action, const UpdateSetting& setting, UpdateTree* tree,
                         UpdateTree::Node* node);
// Gives a missing field its value. Returns false if the operator leaves it missing. Not for kRename.
bool MakeValue(const UpdateAction& action, const UpdateSetting& setting, UpdateTree* tree, UpdateTree::Node* node);
// ChangeValue for the operators of arrays. `array` is one.
void ChangeArray(const UpdateAction& action, UpdateTree* tree, UpdateTree::Node* array);

// The document that an upsert begins with: the values that the filter sets by equality, in its order. With `replaces`,
// only those of `_id` and at the paths `kept`.
absl::StatusOr<std::string> SeedFromFilter(const Filter& filter, bool replaces, std::span<const std::string> kept);

// Applies all actions in one pass. kInvalidArgument names operator and path.
absl::Status ApplyActions(const UpdatePlan& plan, const UpdateSetting& setting, UpdateTree* tree);

}  // namespace terrane::document
