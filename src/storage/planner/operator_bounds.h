// Internal: the bounds that single operators of filters and expressions give. Pure.
#pragma once

#include "document/filter/filter_node.h"
#include "storage/planner/conditions.h"

namespace terrane::search {

Bounds BoundsOf(Intervals values, bool exact = false);

// For a node without children, or $in. The path is not set.
Condition ConditionOfOperator(const document::FilterNode& node, document::Collation collation);

// For an expression such as {$gt: ["$a", 5]}. Unlike a filter, it compares values of different types, and whole arrays.
Condition ConditionOfComparison(const document::Field& comparison, document::Collation collation);

}  // namespace terrane::search
