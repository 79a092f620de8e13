// The recent changes of shard keys. A search in key order would miss a document whose key jumps behind its place, and meet
// one twice whose key jumps ahead. With this table, a read shows the document under the key that it had when the search began
// (read/former_keys.h), and a write of many documents follows it to the new key (write/page_run.cc).
//
// Each replica notes the documents that leave a key of this shard, before the store shows that. The target of a move gets the
// latest changes with the write fence. The records in the column family `state`:
//
//   "key_changes"        how many changes there have been (decimal)
//   "key_change/" slot   KeyChangeRecord; the slots are used in a circle
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "common/base/ids.h"
#include "common/base/key_range.h"
#include "common/base/mutex.h"
#include "shard/state/indexes.h"
#include "storage/apply_batch.h"
#include "storage/read_view.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

// Keys and id are encoded, and times are hybrid.
struct KeyChange {
  DocumentPlace place() const { return {from, id}; }

  CollectionId collection;
  std::string from;
  std::string to;
  std::string id;
  uint64_t time = 0;     // of the commit
  uint64_t applied = 0;  // when this replica heard of it; not earlier than `time`
};

// The const functions are thread-safe. The others are for the apply thread.
class KeyChanges {
 public:
  static constexpr size_t kUsualBytes = size_t{64} << 20;

  // It forgets the oldest changes to stay within `most_bytes`. Other numbers of slots are for tests.
  explicit KeyChanges(size_t most_bytes = kUsualBytes, uint64_t slots = uint64_t{1} << 17)
      : most_bytes_(most_bytes), slots_(slots) {}

  // In both, `now` is a hybrid time that no search has passed yet. kDataLoss: a record is damaged.
  absl::Status Load(const storage::ReadView& view, uint64_t now);
  void Add(const terrane::v1::KeyChangeRecord& record, uint64_t now, storage::ApplyBatch* batch);

  // The latest changes that have left the range, the oldest first. They have about `most_bytes`.
  std::vector<terrane::v1::KeyChangeRecord> Latest(CollectionId collection, const KeyRange& range,
                                                   size_t most_bytes) const;
  // Whether a change of any collection was applied after `time`. It takes no lock.
  bool MayHaveAfter(uint64_t time) const { return last_applied_ > time; }
  bool HasAny(CollectionId collection) const;
  // The changes that were applied after `time` and have left a place in (after, until], ordered by that place and then by time.
  // No `until`: up to the end.
  std::vector<KeyChange> Departures(CollectionId collection, uint64_t time, DocumentPlace after,
                                    std::optional<DocumentPlace> until, size_t most = SIZE_MAX) const;
  // The last change that has left this place.
  std::optional<KeyChange> LastDeparture(CollectionId collection, DocumentPlace place) const;

  // The key that the document at `place` had at `time`.
  std::string KeyAt(CollectionId collection, DocumentPlace place, uint64_t time) const;
  // The later keys of the document that was at `place` at `time`, in their order.
  std::vector<std::string> KeysAfter(CollectionId collection, DocumentPlace place, uint64_t time) const;

 private:
  // Collection, shard key, id and time. The texts belong to changes_.
  using Event = std::tuple<CollectionId, std::string_view, std::string_view, uint64_t>;
  using Events = std::map<Event, const KeyChange*>;

  // Of this place and with a time in (after, before). Null: there is none.
  static const KeyChange* First(const Events& events, CollectionId collection, DocumentPlace place, uint64_t after,
                                uint64_t before = UINT64_MAX);
  static const KeyChange* Last(const Events& events, CollectionId collection, DocumentPlace place, uint64_t after,
                               uint64_t before = UINT64_MAX);
  void Remember(const terrane::v1::KeyChangeRecord& record, uint64_t now);
  void ForgetOldest() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const size_t most_bytes_;
  const uint64_t slots_;
  uint64_t count_ = 0;
  std::atomic<uint64_t> last_applied_ = 0;
  mutable Mutex mutex_;
  std::deque<KeyChange> changes_ ABSL_GUARDED_BY(mutex_);
  Events departures_ ABSL_GUARDED_BY(mutex_);
  Events arrivals_ ABSL_GUARDED_BY(mutex_);
  size_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace terrane::shard
