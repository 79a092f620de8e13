// What a filter says about the values of single fields. Pure. The results refer to the filter.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "document/collation.h"
#include "document/filter.h"
#include "storage/planner/intervals.h"

namespace terrane::search {

// Each match has an index entry whose value lies in these bounds.
struct Bounds {
  Intervals values = AllValues();
  std::vector<const document::FilterNode*> tests;  // which that value passes too
  bool exact = false;                              // and each document with such an entry meets the condition
  bool present = false;                            // the entry is not that of a missing field
  bool negated = false;                            // they are what another condition leaves out

  bool narrows() const { return !tests.empty() || values != AllValues(); }
};

struct Condition;
using Conjunction = std::vector<Condition>;

// Without bounds and alternatives, only a document can decide it.
struct Condition {
  std::string path;
  std::optional<Bounds> single;           // if no document has an array on the path
  std::optional<Bounds> elements;         // in any case
  std::vector<Conjunction> alternatives;  // of an $or over several fields
  // The $elemMatch that this is a part of. One element meets all its parts.
  const document::FilterNode* element = nullptr;
  bool implied = false;                          // by the other conditions
  const document::FilterNode* source = nullptr;  // if it is a single operator
};
using Conditions = std::vector<const Condition*>;

// With a collation, the bounds have sort keys in the place of texts.
// A list gets bounds only if `wants` is null or takes its path.
using WantsBounds = std::function<bool(std::string_view)>;
Conjunction ConditionsOf(const document::Filter& filter, const WantsBounds& wants = nullptr);
Conjunction ConditionsOf(const document::FilterNode& node, document::Collation collation);
Conditions PointersTo(const Conjunction& conjunction);

// All conditions on a field without arrays. `exact` holds if they are exact, and there is no other one.
Bounds SingleBounds(const Conditions& conditions, std::string_view path);
// Different elements may meet the conditions on a field with arrays, so only one can be used. The narrowest come first.
Conditions ElementConditions(const Conditions& conditions, std::string_view path);

}  // namespace terrane::search
