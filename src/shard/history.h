// The changes of the last minute, in memory, each with the document that it has replaced. Transactions learn here what a
// document was at their time, and whether it has changed since. If the history does not know, it says so; it never guesses.
//
// The applier records a change before the store shows it. A reader asks after it has taken its view of the store. So
// each change in the view is in the history too. Replicas may have different histories, because no entry depends on one.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "absl/status/statusor.h"
#include "common/ids.h"
#include "shard/indexes.h"

namespace terrane::shard {

// Thread-safe. Uses no clock: all times are hybrid times of log entries. Errors are SNAPSHOT_UNAVAILABLE.
class History {
 public:
  static constexpr size_t kUsualBytes = size_t{64} << 20;

  // An old version. Null: there was no such document.
  using Version = std::shared_ptr<const std::string>;

  explicit History(size_t most_bytes = kUsualBytes) : most_bytes_(most_bytes) {}

  // ---- for the applier; times never decrease ----------------------------------------------------------------------

  // Forgets everything, because the store has a new state, which reaches up to `time`.
  void Reset(uint64_t time);
  // A transaction reads at `time`. Changes are kept for the next ten minutes.
  void TurnOn(uint64_t time);
  void Record(CopyId copy, const DocumentPlace& place, uint64_t time, std::optional<std::string> before);
  // A move has brought this copy, so its changes before `time` happened on another shard.
  void NoteArrival(CopyId copy, uint64_t time);
  // Frees what no transaction can need at `time` or later.
  void Expire(uint64_t time);

  // ---- for transactions ---------------------------------------------------------------------------------------------

  absl::StatusOr<bool> ChangedAfter(CopyId copy, const DocumentPlace& place, uint64_t time) const;
  // The document at `time`. nullopt: it has not changed since.
  absl::StatusOr<std::optional<Version>> At(CopyId copy, const DocumentPlace& place, uint64_t time) const;
  // Visits the changes of a copy after `time`, the oldest first. `visit` runs under a lock.
  absl::Status VisitAfter(CopyId copy, uint64_t time,
                          const std::function<void(const DocumentPlace&, const Version&)>& visit) const;

  size_t bytes() const;

 private:
  using Number = uint64_t;  // of a change; grows by one with each
  struct Change {
    CopyId copy;
    bool version_lost = false;
    uint64_t time = 0;
    Number previous = 0;  // the change before it whose document has the same hash; less than first_: none is kept
    std::string shard_key;
    std::string id;
    Version before;

    size_t KeyBytes() const;
    size_t VersionBytes() const;
  };

  // REQUIRES: mutex_, as do the next ones.
  absl::Status CheckReaches(CopyId copy, uint64_t time) const;
  // Null: the document has not changed after `time`.
  const Change* FirstAfter(CopyId copy, const DocumentPlace& place, uint64_t time) const;
  void ForgetOldest();
  void Shrink();

  const size_t most_bytes_;
  mutable std::mutex mutex_;
  uint64_t on_until_ = 0;
  uint64_t horizon_ = 0;                          // changes_ has all changes after this time
  std::map<CopyId, uint64_t> arrivals_;           // later horizons of single copies
  std::deque<Change> changes_;                    // in the order of their times
  Number first_ = 1;                              // of changes_.front()
  Number first_whole_ = 1;                        // no change from here on has lost its version
  absl::flat_hash_map<uint64_t, Number> newest_;  // by the hash of a document's key
  size_t key_bytes_ = 0;
  size_t version_bytes_ = 0;
};

}  // namespace terrane::shard
