// An overlay in memory. Once it has indexes, each Put keeps them right.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "shard/history/overlay.h"

namespace terrane::shard {

class MemoryOverlay final : public Overlay {
 public:
  MemoryOverlay() = default;
  MemoryOverlay(const MemoryOverlay&) = delete;

  // `version` is not null.
  void Put(const DocumentPlace& place, Version version);
  bool Has(const DocumentPlace& place) const { return documents_.contains(place); }
  // After Index: the documents with these values.
  std::vector<DocumentPlace> HoldersOf(uint32_t index, std::string_view values) const;
  // The documents that exist and whose shard keys begin so.
  std::vector<DocumentPlace> Beginning(std::string_view prefix) const;
  bool empty() const { return documents_.empty(); }
  size_t bytes() const { return bytes_; }

  absl::StatusOr<Version> Find(const DocumentPlace& place) override;
  absl::StatusOr<ArrayFields> Index(const IndexesOfCopy& indexes) override;
  absl::StatusOr<std::unique_ptr<Candidates>> CandidatesOf(uint32_t index) override;

 private:
  class Cursor;
  struct Entry {
    std::string values;
    DocumentPlace place;  // refers to the key in documents_
  };
  struct Order {
    using is_transparent = void;
    static EntryPlace Of(const EntryPlace& place) { return place; }
    static EntryPlace Of(const DocumentPlace& place) { return {"", place.first, place.second}; }
    static EntryPlace Of(const std::pair<std::string, std::string>& place) { return {"", place.first, place.second}; }
    static EntryPlace Of(const Entry& entry) { return {entry.values, entry.place.first, entry.place.second}; }
    bool operator()(const auto& a, const auto& b) const { return Of(a) < Of(b); }
  };
  using Entries = std::set<Entry, Order>;
  struct Listed {
    std::shared_ptr<const document::IndexKey> key;  // null for the documents
    Entries entries;
    uint32_t array_fields = 0;
    bool is_unfit = false;  // it cannot take one of the documents
  };

  Listed& List(uint32_t index, std::shared_ptr<const document::IndexKey> key);
  void AddEntries(const DocumentPlace& place, const std::string& document, Listed* index);
  void RemoveEntries(const DocumentPlace& place, const std::string& document, Listed* index);

  std::map<std::pair<std::string, std::string>, Version, Order> documents_;
  std::map<uint32_t, Listed> indexes_;
  size_t bytes_ = 0;
};

}  // namespace terrane::shard
