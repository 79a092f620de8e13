// Collects changes of documents into log entries, with the same result as if each change had its own. Pure.
//
// An entry takes effect whole or not at all, and a unique index can refuse it when it is applied. Unordered, each change
// that takes a unique value gets an entry of its own, and nothing builds on it. Ordered changes share one entry, because
// none may take effect after a refusal.
#pragma once

#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "shard/state/indexes.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

// An entry gets no change that would make it larger, and an ordered one none after that.
inline constexpr size_t kMaxEntryBytes = 8 << 20;

class ChangeDraft {
 public:
  struct Options {
    terrane::v1::ShardEntry empty;                // a write without changes
    std::shared_ptr<const IndexesOfCopy> schema;  // null: there is none
    bool ordered = false;
    bool checks_each = false;  // the entries go to a transaction, which checks their changes one after the other
  };
  // A document as the changes so far have left it.
  struct Version {
    std::optional<std::string_view> document;
    size_t entry = 0;  // that has changed it last
  };

  explicit ChangeDraft(Options options) : options_(std::move(options)) {}

  // Null: no change has touched the document.
  const Version* Find(const DocumentPlace& place) const;
  const absl::flat_hash_map<DocumentPlace, Version>& versions() const { return versions_; }
  // Whether a statement may act on what Find shows.
  bool MayBuildOn(const DocumentPlace& place) const;
  // Returns the entry of the change; nullopt: it must wait until this draft is applied. `old` is what it replaces.
  std::optional<size_t> Add(terrane::v1::Change change, std::optional<std::string_view> old);
  // From now on, Add takes only changes that join the last entry and give no reason to refuse it.
  void ShareLastEntry() { shares_ = true; }

  size_t bytes() const { return bytes_; }
  bool IsFull() const { return bytes_ >= (options_.ordered ? kMaxEntryBytes : 2 * kMaxEntryBytes); }
  // Ends the draft.
  std::vector<terrane::v1::ShardEntry> TakeEntries() { return std::move(entries_); }

 private:
  bool TakesUniqueValue(std::optional<std::string_view> old, std::string_view document) const;

  const Options options_;
  std::vector<terrane::v1::ShardEntry> entries_;
  absl::flat_hash_map<DocumentPlace, Version> versions_;  // refers to entries_
  size_t bytes_ = 0;
  size_t last_bytes_ = 0;    // of the last entry
  bool last_takes_ = false;  // it takes a unique value
  bool shares_ = false;
};

}  // namespace terrane::shard
