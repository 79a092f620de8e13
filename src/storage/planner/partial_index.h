// Internal: decides whether a partial or sparse index has all matches of a query. Pure.
#pragma once

#include "storage/planner/conditions.h"
#include "storage/planner/query.h"

namespace terrane::search {

// Whether each match has the field. A document that an index leaves out may have arrays that the index does not know of.
bool NeedsField(const Conditions& conditions, const std::string& path);

// Both must have the same collation.
bool Implies(const Condition& known, const Condition& other);

// Whether all that meets the conditions, which have the collation `asked`, matches the filter of the index.
bool HasAllMatches(const document::IndexKey& key, const Conditions& conditions, document::Collation asked);

}  // namespace terrane::search
