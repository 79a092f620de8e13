// What shards have read for a request. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace terrane {

struct SearchWork {
  // The id 0 stands for the order of the documents: the shard key, or `_id`.
  struct Index {
    uint32_t collection = 0;
    uint32_t id = 0;
    std::string name;
  };

  void Use(Index index) {
    const auto is_same = [&](const Index& one) { return one.collection == index.collection && one.id == index.id; };
    if (std::ranges::none_of(indexes, is_same)) indexes.push_back(std::move(index));
  }
  void Add(SearchWork other) {
    keys += other.keys;
    documents += other.documents;
    matches += other.matches;
    scans = scans || other.scans;
    sorts = sorts || other.sorts;
    if (indexes.empty()) return indexes.swap(other.indexes);
    for (Index& index : other.indexes) Use(std::move(index));
  }

  int64_t keys = 0;
  int64_t documents = 0;
  int64_t matches = 0;
  bool scans = false;
  bool sorts = false;
  std::vector<Index> indexes;
};

}  // namespace terrane
