// Tells which requests are the same query with other values. Pure.
#pragma once

#include <string>
#include <string_view>

#include "terrane/v1/workload.pb.h"

namespace terrane::workload {

// As the client has sent it, so it may be damaged.
struct Query {
  std::string_view operation;
  std::string_view database;  // empty: `collection` begins with it
  std::string_view collection;
  std::string_view filter;  // or a pipeline
  std::string_view sort;
  std::string_view collation;
  bool is_json = false;       // for the last three, and the next
  std::string_view update{};  // it is no part of the shape
};
// Adds one call to the paths that the operators of its update name, as far as `figures` has room for them.
void CountChangedPaths(const Query& query, v1::QueryFigures* figures);
void AddChanges(const std::string& path, int64_t calls, v1::QueryFigures* figures);

// "database.collection", fit for people.
std::string CollectionOf(const Query& query);
// Equal for queries of one shape, and quicker than ShapeOf.
void AppendKey(const Query& query, std::string* key);
v1::QueryShape ShapeOf(const Query& query);
// Stored blocks have the texts of a shape (blocks.h). If a version writes one otherwise, its blocks no longer match.
std::string KeyOf(const v1::QueryShape& shape);

}  // namespace terrane::workload
