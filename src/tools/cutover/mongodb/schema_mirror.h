// Gives the closed side the collections, options and indexes of the open side, as they are now.
//
// The state names a collection before the tool creates it. So the tool drops and overwrites only what is its own.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "tools/cutover/failed_builds.h"
#include "tools/cutover/mongodb/side.h"
#include "tools/cutover/source_link.h"

namespace terrane::cutover::mongodb {

// A side with its collections, as last read.
struct KnownSide {
  Side& side;
  Catalog catalog;
  // Both name indexes as `leave_out` does.
  FailedBuilds failed_builds;
  std::set<std::string> begun_builds;

  absl::Status Refresh() {
    TERRANE_ASSIGN_OR_RETURN(catalog, side.ReadCatalog());
    return absl::OkStatus();
  }
  // May return null.
  const Schema* Find(std::string_view name) const {
    const auto found = catalog.find(name);
    return found == catalog.end() ? nullptr : &found->second;
  }
};

// The direction is that of the state's phase. Asks for passes where a collection is new on a side. What a side refuses
// becomes an obstacle in `*obstacles`. Afterwards the target's catalog has all collections; its indexes may be older.
absl::Status MirrorSchema(const Plan& plan, const SessionParts& parts, KnownSide& mongodb, KnownSide& terrane,
                          std::vector<std::string>* obstacles);

// For a time series, a clustered collection, or one with an index that is prepared to become unique.
Finding NeedsNewerTerrane(const std::string& name);

// What Terrane has already, and a new cutover would mix up with the source's collections.
std::vector<Finding> FindingsOfTerrane(const Catalog& mongodb, const Catalog& terrane, const State& state);

inline std::string ObstacleOf(const Finding& finding) {
  return StrCat(finding.text, ". To mend it: ", finding.remedy);
}

}  // namespace terrane::cutover::mongodb
