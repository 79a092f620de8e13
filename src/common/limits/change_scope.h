// What a change stream is about: "database.collection", "database", or "" for everything.
#pragma once

#include <string_view>

namespace terrane {

inline bool IsOneCollection(std::string_view scope) {
  return scope.find('.') != std::string_view::npos;
}

inline bool IsInScope(std::string_view collection, std::string_view scope) {
  return scope.empty() || scope == collection || scope == collection.substr(0, collection.find('.'));
}

}  // namespace terrane
