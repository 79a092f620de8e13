// Works out the catalog of a moment. Pure.
//
// An archive has the catalogs that backups have read, and the changes in between.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "terrane/v1/backup_archive.pb.h"

namespace terrane::tools {

// For format 3, which has each change of a collection. `before` is the last catalog that was read up to the moment, and
// `changes` are all of the base up to the moment. A newer collection gets its chunks from the first of `others` that has it.
v1::ArchivedCatalog ExactCatalog(v1::ArchivedCatalog before, const std::vector<v1::CatalogChange>& changes,
                                 const std::vector<const v1::Catalog*>& others);

// For format 2. Its changes tell when a collection was first written, renamed and dropped, but nothing about its shard key and
// indexes.
class CatalogAtMoment {
 public:
  // `before`: the last catalog that was read up to the moment.
  explicit CatalogAtMoment(v1::ArchivedCatalog before);

  // Call it for all changes of the base up to the moment, in their order. They may be older than the catalog.
  void Apply(const v1::ArchivedChange& change);

  // `later`: the next catalogs, in their order. An index that may not have existed at the moment has the state BUILDING, so
  // that it may fail. `warnings` gets what had to be guessed or left out.
  v1::ArchivedCatalog Finish(const std::vector<v1::ArchivedCatalog>& later, std::vector<std::string>* warnings) const;

 private:
  struct Known {
    std::string name;
    std::string key;  // of one of its documents
  };
  void Forget(uint32_t id);

  const v1::ArchivedCatalog before_;
  std::map<uint32_t, Known> collections_;
  std::map<std::string, std::set<uint32_t>> ids_;  // by name; a catalog and older changes may disagree
};

}  // namespace terrane::tools
