// Internal: sorts entries by the bytes of their keys. Equal ones keep their order.
//
// If the run has temporary files, entries that take too much memory are written to one as a sorted run. At the end
// all runs are merged (common/base/sorted_runs.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/sorted_runs.h"
#include "document/pipeline/stage.h"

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

  absl::Status Add(std::string_view key, std::string_view value);
  // Writes the entries that are in memory to the file. REQUIRES: the run has temporary files.
  absl::Status Spill();
  // How many entries were added.
  int64_t size() const { return static_cast<int64_t>(next_place_); }

  // To be called after the last Add. Null: there is none left. The entry is valid until the next call.
  absl::StatusOr<Entry*> Next();

 private:
  // Sorting these is faster than moving entries.
  struct Reference {
    uint64_t word = 0;  // eight bytes of the key, after those that all keys share
    Entry* entry = nullptr;
  };

  // The entries in memory, in their order.
  std::vector<Reference> Sorted();
  absl::Status WriteRun();
  absl::Status BeginReading();
  absl::StatusOr<Entry*> NextOfFile();

  RunState* const state_;
  const std::string_view label_;
  const std::optional<int64_t> needed_;
  HeldMemory held_;
  // While entries come: a heap with the last one in front, if only some are needed.
  std::vector<Entry> entries_;
  uint64_t next_place_ = 0;
  bool is_read_ = false;
  Entry current_;
  std::vector<Reference> unread_;   // if there is no file; the last one comes first
  std::optional<SortedRuns> runs_;  // nullopt: there is no file
};

}  // namespace terrane::query
