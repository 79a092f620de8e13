// The changes of the last minute, in memory, each with the document that it has replaced. Transactions learn here what a
// document was at their time, and whether it has changed since. If the history does not know, it says so; it never guesses.
//
// The applier records a change before the store shows it. A reader asks after it has taken its view of the store. So
// each change in the view is in the history too. Replicas may have different histories, because no entry depends on one.
//
// The changes of a chunk from before its move are in the history of its former owner. The new owner inherits them when the
// first transaction needs them. So a move costs nothing if no transaction is open across it.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/statusor.h"
#include "common/ids.h"
#include "common/key_range.h"
#include "shard/state/indexes.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// Thread-safe. Uses no clock: all times are hybrid times of log entries. Errors are SNAPSHOT_UNAVAILABLE, or
// CHUNK_MOVING while the history of a former owner is on its way.
class History {
 public:
  static constexpr size_t kUsualBytes = size_t{64} << 20;

  // An old version. Null: there was no such document.
  using Version = std::shared_ptr<const std::string>;

  // The former owner of a chunk.
  struct Source {
    std::string shard;
    CopyId copy;
    KeyRange range;
    Position fence;
  };

  // `on_wanted` is called when Wanted() has something. It must not block. Null: nothing is inherited.
  explicit History(size_t most_bytes = kUsualBytes, std::function<void()> on_wanted = nullptr)
      : most_bytes_(most_bytes), on_wanted_(std::move(on_wanted)) {}

  // ---- for the applier; times never decrease ----------------------------------------------------------------------

  // Forgets everything, because the store has a new state, which reaches up to `time`.
  void Reset(uint64_t time);
  // A transaction reads at `time`. Changes are kept for the next ten minutes.
  void TurnOn(uint64_t time);
  // Whether Record keeps a change of this time.
  bool IsOn(uint64_t time) const {
    const std::lock_guard lock(mutex_);
    return time <= on_until_;
  }
  // A prepared change counts at its `commit_time`, which is earlier than the time of its entry.
  void Record(CopyId copy, const DocumentPlace& place, uint64_t time, std::optional<std::string> before,
              uint64_t commit_time = 0);
  // A move has brought this copy, so its changes before `time` happened on another shard.
  void NoteArrival(CopyId copy, uint64_t time, std::optional<Source> source = std::nullopt);
  // A merge or fold has brought this range from another copy on this shard, under which its earlier changes stand.
  void NoteLocalArrival(CopyId copy, const KeyRange& range, uint64_t time, CopyId from);
  // Frees what no transaction can need at `time` or later.
  void Expire(uint64_t time);

  // ---- for transactions ---------------------------------------------------------------------------------------------

  absl::StatusOr<bool> ChangedAfter(CopyId copy, const DocumentPlace& place, uint64_t time) const;
  // The document at `time`. nullopt: it has not changed since.
  absl::StatusOr<std::optional<Version>> At(CopyId copy, const DocumentPlace& place, uint64_t time) const;
  // Visits the changes of a copy after `time`, the oldest of each document first. `visit` runs under a lock.
  absl::Status VisitAfter(CopyId copy, uint64_t time,
                          const std::function<void(const DocumentPlace&, const Version&)>& visit) const;

  // ---- between the owners of a chunk (history_transfer.cc) ------------------------------------------------------------

  // What transactions wait for: copies, each with the request for its former owner.
  struct Want {
    CopyId copy;
    std::string shard;
    terrane::v1::ReadHistoryRequest request;
  };
  std::vector<Want> Wanted() const;
  // For the former owner: the newest changes that fit into the request's size.
  terrane::v1::ChunkHistory Export(const terrane::v1::ReadHistoryRequest& request) const;
  // After an error, the transactions that wait are refused.
  void Inherit(const Want& want, absl::StatusOr<terrane::v1::ChunkHistory> answer);

  size_t bytes() const;

 private:
  using Number = uint64_t;  // of a change; grows by one with each
  struct Change {
    CopyId copy;
    bool version_lost = false;
    uint64_t time = 0;        // at which it counts
    uint64_t entry_time = 0;  // never earlier
    Number previous = 0;      // the change before it whose document has the same hash; less than first_: none is kept
    std::string shard_key;
    std::string id;
    Version before;

    size_t KeyBytes() const;
    size_t VersionBytes() const;
  };

  struct Arrival {
    uint64_t time = 0;
    std::optional<Source> source;  // until it has been asked
    mutable bool wanted = false;
    std::shared_ptr<const History> inherited;
  };
  struct LocalArrival {
    KeyRange range;
    uint64_t time = 0;
    CopyId from;
  };

  // Takes mutex_. The arrivals in this copy after `time`; with a key, only the one that has it.
  std::vector<LocalArrival> ArrivedAfter(CopyId copy, uint64_t time, std::optional<std::string_view> shard_key) const;

  static constexpr Number kAtOnce = 256;  // changes that a reader visits while the applier waits

  // Returns the inherited history if `time` needs it, otherwise null. REQUIRES: mutex_, as do the next ones.
  absl::StatusOr<std::shared_ptr<const History>> CheckReaches(CopyId copy, uint64_t time) const;
  // Null: the document has not changed after `time`.
  const Change* FirstAfter(CopyId copy, const DocumentPlace& place, uint64_t time) const;
  void ForgetOldest();
  void Shrink();
  void ForgetOldestInherited();

  const size_t most_bytes_;
  const std::function<void()> on_wanted_;
  mutable std::mutex mutex_;
  uint64_t on_until_ = 0;
  uint64_t horizon_ = 0;                // changes_ has all changes after this time
  std::map<CopyId, Arrival> arrivals_;  // later horizons of single copies
  std::multimap<CopyId, LocalArrival> local_arrivals_;
  std::deque<Change> changes_;                    // in the order of their entries
  Number first_ = 1;                              // of changes_.front()
  Number first_whole_ = 1;                        // no change from here on has lost its version
  absl::flat_hash_map<uint64_t, Number> newest_;  // by the hash of a document's key
  size_t key_bytes_ = 0;
  size_t version_bytes_ = 0;
  struct Inherited {
    CopyId copy;
    uint64_t arrival = 0;
    size_t bytes = 0;
  };
  std::deque<Inherited> inherited_;  // the oldest first
  size_t inherited_bytes_ = 0;       // at most a quarter of most_bytes_, beside the own changes
};

}  // namespace terrane::shard
