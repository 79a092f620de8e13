// Lets only one attempt of a write without the shard key change a document (docs/internals/keyless-writes.md). Has no clock.
//
// Each search of an attempt gets a ticket, and voids the earlier tickets of its statement. A write needs a valid one. All of it
// is in the leader's memory. So an answer also says how far back this leader knows of all searches.
#pragma once

#include <cstdint>
#include <memory>
#include <span>

#include "absl/container/flat_hash_map.h"
#include "common/base/clock.h"
#include "common/base/ids.h"
#include "common/base/mutex.h"

namespace terrane::shard {

// Thread-safe; does not block.
class WriteAttempts {
 public:
  // Two statements with the same name only disturb each other.
  using Statement = uint64_t;
  // A chunk during one stay on this shard. A former owner may have had other searches.
  using Stay = uint64_t;

  // It remembers the last `most` statements at least, and twice as many at most. `first_ticket` must be random,
  // and below 2^63.
  explicit WriteAttempts(uint64_t first_ticket, size_t most = 200'000) : most_(most), next_ticket_(first_ticket) {}

  struct Answer {
    uint64_t ticket = 0;
    MonotonicTime alone_for{};  // no other attempt has searched these chunks for so long
    bool meets_write = false;   // one that has shown a ticket, and may not be applied yet
  };
  Answer Search(Statement statement, uint64_t attempt, Term term, std::span<const Stay> stays, MonotonicTime now);

  // Keep it until the write is applied, prepared or refused. It must not outlive this object.
  class Writing {
   public:
    Writing(WriteAttempts* attempts, Statement statement) : attempts_(*attempts), statement_(statement) {}
    Writing(const Writing&) = delete;
    Writing& operator=(const Writing&) = delete;
    ~Writing();

   private:
    WriteAttempts& attempts_;
    const Statement statement_;
  };
  // Null: none of the tickets is valid, so the attempt must search again. `term` is that in which the write is proposed.
  std::shared_ptr<Writing> BeginWrite(Statement statement, std::span<const uint64_t> tickets, Term term, Stay stay);

 private:
  struct LastSearch {
    uint64_t attempt = 0;
    uint64_t ticket = 0;
    MonotonicTime alone_since{};
  };
  struct Generation {
    absl::flat_hash_map<Statement, LastSearch> searches;
    MonotonicTime began{};
  };
  struct FirstSearch {
    uint64_t ticket = 0;
    MonotonicTime time{};
  };

  const LastSearch* Find(Statement statement) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const size_t most_;
  Mutex mutex_;
  uint64_t next_ticket_ ABSL_GUARDED_BY(mutex_);
  MonotonicTime latest_ ABSL_GUARDED_BY(mutex_){};
  Term term_ ABSL_GUARDED_BY(mutex_);
  Generation newer_ ABSL_GUARDED_BY(mutex_);
  Generation older_ ABSL_GUARDED_BY(mutex_);
  absl::flat_hash_map<Stay, FirstSearch> stays_ ABSL_GUARDED_BY(mutex_);  // in this term
  absl::flat_hash_map<Statement, int> writes_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::shard
