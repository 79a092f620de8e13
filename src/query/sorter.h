// Internal: sorts entries by the bytes of their keys. Equal ones keep their order.
//
// If the run has temporary files, entries that take too much memory are written to one as a sorted sequence. At the end
// all sequences are merged in one pass.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "query/spill.h"
#include "query/stage.h"

namespace terrane::query {

// Errors begin with the label.
class Sorter {
 public:
  struct Entry {
    std::string key;
    uint64_t place = 0;  // in the order of arrival, which decides among equal keys
    std::string value;
  };

  // `needed`: only so many of the first entries will be read. `label` must outlive this object.
  Sorter(RunState* state, std::string_view label, std::optional<int64_t> needed = std::nullopt)
      : state_(state), label_(label), needed_(needed), held_(state) {}

  absl::Status Add(std::string key, std::string_view value);
  // Writes the entries that are in memory to the file. REQUIRES: the run has temporary files.
  absl::Status Spill();
  // How many entries were added.
  int64_t size() const { return static_cast<int64_t>(next_place_); }

  // To be called after the last Add. Null: there is none left. The entry is valid until the next call.
  absl::StatusOr<Entry*> Next();

 private:
  // A sorted part of the file, while it is read. Each entry is there as the sizes of key and value, key and value.
  struct Sequence {
    int64_t offset = 0;  // of the first byte that is not in the buffer
    int64_t end = 0;
    std::string buffer{};
    size_t taken = 0;   // of the buffer
    std::string key{};  // of the next entry, whose value is not read yet
    uint32_t value_size = 0;
  };

  absl::Status BeginReading();
  absl::StatusOr<Entry*> NextOfFile();
  // Reads the next key of a sequence, and puts the sequence into the heap unless it has ended.
  absl::Status Advance(size_t index);
  absl::Status Read(Sequence* sequence, size_t size, std::string* out);
  // The order of the heap.
  auto Later() const {
    return [this](size_t a, size_t b) {
      const int order = sequences_[a].key.compare(sequences_[b].key);
      return order != 0 ? order > 0 : a > b;
    };
  }

  RunState* const state_;
  const std::string_view label_;
  const std::optional<int64_t> needed_;
  HeldMemory held_;
  // While entries come: a heap with the last one in front, if only some are needed. After that the last one comes first.
  std::vector<Entry> entries_;
  uint64_t next_place_ = 0;
  bool is_read_ = false;
  Entry current_;
  std::unique_ptr<SpillFile> file_;
  std::vector<Sequence> sequences_;
  std::vector<size_t> heap_;  // of sequences; the one with the least key is in front
};

}  // namespace terrane::query
