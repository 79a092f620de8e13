// Internal: what conditions say about entries that do not have the plain values of their fields. Pure.
#pragma once

#include "storage/planner/conditions.h"
#include "storage/planner/query.h"

namespace terrane::search {

// Whether some of the values can contain text.
bool HasTexts(const Intervals& values);

// For keys with the collation `stored`, in a query with the collation `asked`.
Conjunction ForCollation(const Conditions& conditions, document::Collation asked, document::Collation stored);

// The same for all that is special about an index. A wildcard stands for `wildcard_path`.
Conjunction ForIndex(const Conditions& conditions, document::Collation asked, const document::IndexKey& key,
                     std::string_view wildcard_path);

// Whether some bound is longer than what an index stores of a value.
bool HasLongBounds(const Intervals& values);
// Where an index has the entries of these values. Other values may have entries there too.
Intervals WithShortenedValues(const Intervals& values);

// The terms or cells that a text or geo operator allows in a part of the index. nullopt: the index cannot serve it.
std::optional<Bounds> DerivedBounds(const document::FilterNode& node, const Index& index, size_t part);
Interval IntervalOf(document::CellRange cells);

}  // namespace terrane::search
