// The latest changes of collections, each with its whole record. Backups archive them, so that a restored moment has its own
// names, indexes and options. Pure.
#pragma once

#include <cstdint>
#include <deque>

#include "terrane/v1/metadata_state.pb.h"

namespace terrane::metadata {

// Without what a restore makes anew, such as the entries of global indexes.
v1::Collection AsInBackups(v1::Collection collection);

class CatalogHistory {
 public:
  // Whether such a command can change what a restore needs of a collection.
  static bool Concerns(const v1::MetadataCommand& command);

  // Call it for each collection that such a command has touched.
  void Note(const v1::Collection& collection, uint64_t time);
  // Documents have come or gone without a trace in the oplogs. So each backup takes a new base.
  void Forget(uint64_t time);

  // All changes with a later time than known_after(), oldest first.
  const std::deque<v1::CatalogChange>& changes() const { return changes_; }
  uint64_t known_after() const { return known_after_; }

  void Save(v1::MetadataState* state) const;
  void Load(const v1::MetadataState& state);

 private:
  std::deque<v1::CatalogChange> changes_;
  uint64_t known_after_ = 0;
  size_t bytes_ = 0;
};

}  // namespace terrane::metadata
