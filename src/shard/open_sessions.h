// What a leader has heard of the sessions that repeat only their last write: where that write begins. So it can remove their
// earlier retry records (jobs/retention.h). A session that it does not know keeps its records until they expire.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "common/base/clock.h"
#include "common/base/ids.h"
#include "common/base/mutex.h"

namespace terrane::shard {

// Thread-safe.
class OpenSessions {
 public:
  static constexpr size_t kMost = 1 << 20;
  static constexpr int64_t kRecordsOfALargeWrite = 256;

  // A `first_open` of 0 says nothing.
  void Note(std::string_view session, int64_t first_open, MonotonicTime now);
  // A page of the session's present write has left so many records.
  void NoteRecords(std::string_view session, CollectionId collection, int64_t records);
  // How many records large writes have left in each collection, of those that have ended since the last call.
  std::map<CollectionId, int64_t> TakeEnded();
  bool HasEnded();
  // 0: the session is not known.
  int64_t FirstOpen(std::string_view session);
  // Forgets the sessions that have been silent since then.
  void Forget(MonotonicTime before);
  bool empty();

 private:
  using Name = std::array<char, 16>;
  struct Open {
    int64_t first = 0;
    MonotonicTime noted{};
    CollectionId collection{};  // this field and the next: as NoteRecords has them
    int64_t records = 0;
  };
  // Each write comes here, so the table has many locks.
  struct alignas(64) Part {
    Mutex mutex;
    absl::flat_hash_map<Name, Open> sessions ABSL_GUARDED_BY(mutex);
  };

  Part& PartOf(std::string_view session);
  static Name NameOf(std::string_view session);

  std::array<Part, 64> parts_;
  Mutex ended_mutex_;  // after that of a part
  std::map<CollectionId, int64_t> ended_ ABSL_GUARDED_BY(ended_mutex_);
};

}  // namespace terrane::shard
