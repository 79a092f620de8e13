// The values of global indexes in documents, filters and updates (docs/internals/global-indexes.md). Pure.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cluster/routing/global_entry.h"
#include "proxy/route/catalog.h"
#include "proxy/route/router.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::proxy {

// The `_id` of the entry for these encoded values: a cryptographic hash of them.
std::string NameOfValue(std::string_view values);

// A value with the entry that it should have.
struct WantedEntry {
  std::shared_ptr<const OpenGlobalIndex> index;
  std::string values;
  routing::GlobalEntry entry;
};
// Adds one for each value of the document. `holder` has all but the name. kInvalidArgument: it cannot be indexed.
absl::Status AddWantedEntries(const std::shared_ptr<const OpenGlobalIndex>& index, std::string_view document,
                              const routing::GlobalEntry& holder, std::vector<WantedEntry>* wanted);

struct NamedValue {
  std::shared_ptr<const OpenGlobalIndex> index;
  std::string name;
};
// A value that each match has, so that there is at most one. nullopt: the filter has none, or names its shard key or an index.
std::optional<NamedValue> ValueInFilter(const OpenCollection& collection, const FilterPlan& plan,
                                        const v1::SearchOptions& search);

// Whether that may find one at a proxy that has newer routes.
bool MayHaveValueInFilter(const OpenCollection& collection, const FilterPlan& plan);

// False: the statement is sure to give no document a new value. Only the speed depends on this, and the order of a bulk.
bool MayTakeValues(const OpenCollection& collection, const v1::WriteStatement& statement);

}  // namespace terrane::proxy
