// Keeps the first changes of a stream that fit into a page, in whatever order they come. Pure.
#pragma once

#include <cstdint>
#include <iterator>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "terrane/v1/changes.pb.h"

namespace terrane::shard {

class FirstChanges {
 public:
  using Place = std::tuple<uint64_t, std::string, uint32_t>;  // time, source and number, as in a ShardChange

  explicit FirstChanges(const terrane::v1::ShardChangesRequest& request)
      : from_(request.from(), request.from_source(), request.skip()),
        until_(request.until()),
        most_bytes_(request.most_bytes()) {
    if (request.has_first_delete()) first_delete_ = request.first_delete();
  }

  bool IsBeforePage(const Place& place) const { return place < from_; }
  bool Wants(const Place& place, bool goes_first) const {
    const uint64_t time = std::get<0>(place);
    return !IsBeforePage(place) && time <= until_ && (!end_ || place < *end_ || (goes_first && time == end_time()));
  }
  // For a delete that goes first, and is not of a batch.
  bool LeavesOutDelete(const Place& place) const {
    const auto& [time, source, number] = place;
    return next_delete_.has_value() || (time == std::get<0>(from_) && number < first_delete_.value_or(0));
  }
  // False: no change of this time or a later one is wanted.
  bool Reaches(uint64_t time) const { return !end_ || time <= end_time(); }

  // The change has its place, and is wanted.
  void Add(terrane::v1::ShardChange change) {
    Place place(change.time(), change.source(), change.number());
    if (end_ && place >= *end_) return AddGoingFirst(std::move(change));
    bytes_ += BytesOf(change);
    changes_.emplace(std::move(place), std::move(change));
    while (changes_.size() > 1 && bytes_ - BytesOf(changes_.rbegin()->second) >= most_bytes_) {
      auto last = changes_.extract(std::prev(changes_.end()));
      bytes_ -= BytesOf(last.mapped());
      end_ = std::move(last.key());
      if (last.mapped().goes_first()) AddGoingFirst(std::move(last.mapped()));
    }
  }
  // The page has no change of this time or a later one.
  void EndBefore(uint64_t time) {
    if (const Place place(time, "", 0); !end_ || place < *end_) end_ = place;
  }

  void MoveTo(terrane::v1::ShardChangesResponse* page) {
    for (auto& [place, change] : changes_) {
      if (!end_ || place < *end_ || (change.goes_first() && change.time() == end_time()))
        *page->add_changes() = std::move(change);
    }
    if (!end_) return;
    for (terrane::v1::ShardChange& change : going_first_) {
      if (change.time() == end_time()) *page->add_changes() = std::move(change);
    }
    page->set_next_time(end_time());
    page->set_next_source(std::get<1>(*end_));
    if (next_delete_) page->set_next_delete(*next_delete_);
    page->set_next_number(std::get<2>(*end_));
  }

 private:
  static int64_t BytesOf(const terrane::v1::ShardChange& change) { return static_cast<int64_t>(change.ByteSizeLong()); }
  uint64_t end_time() const { return std::get<0>(*end_); }

  // They come in the order of their numbers.
  void AddGoingFirst(terrane::v1::ShardChange change) {
    if (change.batch() == 0) {
      if (first_delete_ && delete_bytes_ >= most_bytes_) {
        next_delete_ = change.number();
        return;
      }
      delete_bytes_ += BytesOf(change);
    }
    going_first_.push_back(std::move(change));
  }

  Place from_;
  std::optional<uint32_t> first_delete_;  // none: the proxy needs all deletes of a time in one page
  const uint64_t until_;
  const int64_t most_bytes_;
  std::map<Place, terrane::v1::ShardChange> changes_;
  int64_t bytes_ = 0;
  std::optional<Place> end_;                           // the first place that is left out
  std::vector<terrane::v1::ShardChange> going_first_;  // from there on
  int64_t delete_bytes_ = 0;                           // among those
  std::optional<uint32_t> next_delete_;                // the first that is left out
};

}  // namespace terrane::shard
