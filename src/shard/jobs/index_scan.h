// Reads a range of a copy once for several indexes, and sorts their entries. Has no thread, and works in slices.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "migration/ownership/ownership.h"
#include "shard/state/indexes.h"
#include "storage/digest.h"
#include "storage/entry_sorter.h"
#include "storage/store.h"

namespace terrane::shard {

// Not thread-safe. After an error it is of no use.
class IndexScan {
 public:
  struct Options {
    size_t memory = 0;
    size_t slice_bytes = 0;
    size_t slices_of_a_view = 0;
  };
  // What the documents have shown about one index.
  struct Findings {
    uint32_t array_fields = 0;
    document::ValueTypes types = 0;
    storage::Digest sum;  // of the entries, for IndexProof
    std::string problem;  // not empty: a document cannot be indexed
  };

  // `store` must outlive this object.
  IndexScan(storage::Store* store, CopyId copy, KeyRange range, size_t indexes, const Options& options,
            storage::EntrySorter::CheckRoom check_room);

  // Reads a slice, and returns the bytes whose copying would be as much work. `keys` has one for each index; null: that index
  // needs no more entries. REQUIRES: !is_done().
  absl::StatusOr<size_t> Advance(const Ownership& ownership, std::span<const document::IndexKey* const> keys);
  // Gives up the view, before a long pause.
  void Rest() { documents_.reset(); }

  // Then the sorter is at its first entry.
  bool is_done() const { return is_done_; }
  storage::EntrySorter& sorter() { return sorter_; }
  const Findings& findings(size_t index) const { return findings_[index]; }
  int64_t documents() const { return documents_read_; }
  size_t document_bytes() const { return document_bytes_; }
  int64_t entries() const { return entries_; }
  size_t entry_bytes() const { return entry_bytes_; }

 private:
  absl::Status AddDocument(const DocumentPlace& place, std::string_view document,
                           std::span<const document::IndexKey* const> keys);

  storage::Store& store_;
  const CopyId copy_;
  const KeyRange range_;
  const Options options_;
  storage::EntrySorter sorter_;
  std::vector<Findings> findings_;

  std::unique_ptr<storage::DocumentCursor> documents_;
  std::optional<std::pair<std::string, std::string>> next_document_;
  size_t slices_ = 0;
  bool is_done_ = false;
  int64_t documents_read_ = 0;
  size_t document_bytes_ = 0;
  int64_t entries_ = 0;
  size_t entry_bytes_ = 0;
};

}  // namespace terrane::shard
