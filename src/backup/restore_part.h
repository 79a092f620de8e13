// The restore of one collection or database into a cluster that is in use. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "terrane/v1/backup_archive.pb.h"

namespace terrane::tools {

struct RestoredPart {
  std::string only;  // a database or a collection of the backup; empty: everything
  std::string as;    // its new name; empty: the old one

  // kInvalidArgument names the option.
  absl::Status Check() const;
  bool Has(std::string_view collection) const;
  std::string NewNameOf(const std::string& collection) const;
};

// Finds out when the part was dropped.
class DropsOfPart {
 public:
  static DropsOfPart Of(const RestoredPart& part, const std::vector<v1::CatalogChange>& changes);
  void Apply(const RestoredPart& part, const v1::ArchivedChange& change);
  // Empty if it was not.
  std::string Advice(const RestoredPart& part) const;

 private:
  int64_t began_ms_ = 0;  // of the last series of drops
  int64_t last_ms_ = 0;
};

// Removes the other collections, and the users.
void KeepOnly(const RestoredPart& part, v1::Catalog* catalog);

// A collection is filled under a name that begins like this, so that applications see it whole or not at all.
std::string PrefixWhileRestored(const std::string& name);

// Names the collections that stay beside a restored database, and the views whose collection is missing.
void WarnOfNeighbours(const RestoredPart& part, const v1::Catalog& present, const v1::Catalog& restored,
                      std::vector<std::string>* warnings);

// Makes TTL indexes delete nothing, and says in `warnings` how to undo that.
void HoldExpiry(v1::Catalog* catalog, std::vector<std::string>* warnings);

}  // namespace terrane::tools
