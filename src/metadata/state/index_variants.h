// While an index is rebuilt with other libraries, its collection also has a variant of the same name (v1::Index::Variant).
// That comes later in the list, so a search by name finds the index itself. Pure.
#pragma once

#include <algorithm>
#include <string_view>

#include "terrane/v1/metadata_state.pb.h"

namespace terrane::metadata {

inline bool IsVariant(const v1::Index& index) {
  return index.variant() != v1::Index::NO_VARIANT;
}

inline bool HasVariant(const v1::Collection& collection, std::string_view name) {
  return std::ranges::any_of(collection.indexes(),
                             [name](const v1::Index& one) { return IsVariant(one) && one.name() == name; });
}

template <typename Predicate>
void EraseIndexes(v1::Collection* collection, Predicate goes) {
  auto& indexes = *collection->mutable_indexes();
  indexes.erase(std::remove_if(indexes.begin(), indexes.end(), goes), indexes.end());
}

// The collection as users and backups see it.
inline v1::Collection WithoutVariants(v1::Collection collection) {
  EraseIndexes(&collection, IsVariant);
  return collection;
}

}  // namespace terrane::metadata
