// Documents that take the place of the stored ones: the old versions of a snapshot, or the changes of a transaction.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "net/rpc/transaction_errors.h"
#include "shard/history/old_version.h"
#include "shard/state/indexes.h"

namespace terrane::shard {

// Goes through the places at which an overlay may have a document or an index entry, in their order. It may name more.
class Candidates {
 public:
  virtual ~Candidates() = default;
  // Moves to the first one from `place` on.
  virtual void Seek(const EntryPlace& place) = 0;
  // Moves to the last one before `place`. nullopt: to the last one of all.
  virtual void SeekBefore(const std::optional<EntryPlace>& place) = 0;
  virtual void Next() = 0;
  virtual bool Valid() const = 0;
  virtual absl::Status status() const = 0;
  // Valid until it moves.
  virtual EntryPlace place() const = 0;
};

// It has documents of one collection. Use it on one thread at a time.
class Overlay {
 public:
  // Null: the stored document counts. Empty: there is no document.
  using Version = std::shared_ptr<const std::string>;
  // By the id of an index, as CopyIndex::array_fields.
  using ArrayFields = std::map<uint32_t, uint32_t>;

  virtual ~Overlay() = default;
  virtual absl::StatusOr<Version> Find(const DocumentPlace& place) = 0;
  // Gets the candidates of the complete indexes ready. Returns which of their fields have arrays in the overlay.
  virtual absl::StatusOr<ArrayFields> Index(const IndexesOfCopy& indexes) = 0;
  // `index` is an id that Index has seen, or 0 for the documents. The overlay must outlive the result, and must not change
  // meanwhile. Null: there are none, and Find finds nothing.
  virtual absl::StatusOr<std::unique_ptr<Candidates>> CandidatesOf(uint32_t index) = 0;
};

inline Overlay::Version DocumentOf(const SharedVersion& old) {
  return old == nullptr ? nullptr : Overlay::Version(old, &old->document);
}

inline absl::Status IndexIsTooNew(const CopyIndex& index) {
  return rpc::SnapshotUnavailable(StrCat("the ", index.Name(), " is newer than the snapshot"));
}

}  // namespace terrane::shard
