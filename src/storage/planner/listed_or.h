// Decides a filter with a long $or whose branches all name a value of one field, as in a list of composite keys. It tests
// only the branches with the document's value. Pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "document/filter.h"

namespace terrane::search {

class ListedOr {
 public:
  // nullopt: the filter has no such $or. The result refers to the filter.
  static std::optional<ListedOr> Of(const document::Filter& filter);
  bool Matches(std::string_view document) const;

 private:
  using Nodes = std::vector<const document::FilterNode*>;

  void Consider(const document::FilterNode& any, std::string_view path);

  Nodes conditions_;
  const document::FilterNode* any_ = nullptr;  // one of them
  std::string_view path_;
  std::map<std::string, Nodes> branches_;  // by their encoded values
};

}  // namespace terrane::search
