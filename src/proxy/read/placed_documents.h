// The documents that a shard has sent in an order, with their places, until the proxy has merged them. Pure.
#pragma once

#include <cstddef>
#include <functional>
#include <string_view>

#include "absl/status/status.h"
#include "common/base/packed_strings.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::proxy {

// As v1::SortedPlace.
struct SortedPlaceView {
  std::string_view fields;
  std::string_view shard_key;
  std::string_view id;
};
bool ComesBefore(const SortedPlaceView& a, const SortedPlaceView& b, bool descending_keys);

// A queue. Its views are valid until the next Add.
class PlacedDocuments {
 public:
  // Takes the documents of a page whose shard keys are wanted. kInternal: the page is damaged.
  absl::Status Add(v1::ShardSortedResponse* page, const std::function<bool(std::string_view)>& wants);

  bool empty() const { return size() == 0; }
  size_t size() const { return documents_.size() - first_; }
  // Without the last document, which may exceed any page.
  size_t bytes_before_last() const { return empty() ? 0 : documents_.Slice(first_, documents_.size() - 1).size(); }
  std::string_view first() const { return documents_[first_]; }
  SortedPlaceView first_place() const {
    return {places_[3 * first_], places_[3 * first_ + 1], places_[3 * first_ + 2]};
  }
  void Pop() { ++first_; }

 private:
  PackedStrings documents_;
  PackedStrings places_;  // three for each document
  size_t first_ = 0;
};

}  // namespace terrane::proxy
