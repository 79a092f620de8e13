// An index covers a query if it has all fields that the query reads. Then its entries stand for the documents. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/planner/query.h"

namespace terrane::search {

// What the caller and the filter read, each path once. nullopt: perhaps the whole document.
std::optional<std::vector<std::string>> PathsReadBy(const Query& query);

class Cover {
 public:
  // nullopt: the index does not cover these paths. The result refers to the index.
  static std::optional<Cover> Of(const Index& index, const std::vector<std::string>& paths);

  const Index* index() const { return index_; }
  // Makes a document of these paths, in the order of the index. False: the entry does not tell some value.
  bool Build(std::string_view values, std::string* document) const;

 private:
  // A field of that document: the value of a part, or an object.
  struct Field {
    std::string_view name;
    size_t part = 0;
    std::vector<Field> inner;
  };

  explicit Cover(const Index* index) : index_(index) {}
  static bool AddField(std::string_view path, size_t part, std::vector<Field>* fields);
  bool Append(const std::vector<Field>& fields, const std::string_view* values, std::string* document) const;

  const Index* index_;
  std::vector<Field> fields_;
  size_t parts_ = 0;  // up to the last one that is needed
};

}  // namespace terrane::search
