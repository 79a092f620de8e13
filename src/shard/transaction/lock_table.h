// The locks of open transactions, and who waits for them. Pure.
//
// A transaction locks a document when it writes it. A repeated one also claims the documents that it has lost: it waits for
// their locks in order, before it takes its snapshot. No other request waits for a lock while it holds one, so there
// are no deadlocks.
//
// The commit is checked without these locks. So a lost one costs a repetition, but never makes data wrong.
#pragma once

#include <chrono>
#include <compare>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "common/base/clock.h"
#include "shard/state/latches.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

struct LockHolder {
  static LockHolder Of(const terrane::v1::RetryId& transaction);
  auto operator<=>(const LockHolder&) const = default;  // NOLINT(modernize-use-nullptr)

  uint64_t session = 0;  // a hash
  int64_t number = 0;
};

// A lock has the name of the document's latch.
class LockTable {
 public:
  using Ticket = uint64_t;  // of a wait; later ones are greater

  static constexpr std::chrono::milliseconds kBriefLock{1000};
  static constexpr std::chrono::milliseconds kShortestClaim{100};
  static constexpr std::chrono::milliseconds kLongestClaim{5000};
  // Each wait ends after this time, well before a proxy would look for another leader.
  static constexpr std::chrono::milliseconds kLongestWait{500};
  // A lock stays free for so long for the plain writes that have waited. Otherwise transactions could starve them.
  static constexpr std::chrono::milliseconds kTurnOfWrites{20};

  // ---- transactions ----
  // For a write statement. False: that is a conflict.
  bool Take(LockHolder holder, terrane::v1::Locking locking, CopyId copy, LatchName name, MonotonicTime now);
  // The ticket becomes due when the holder has all names, or has waited too long. They end `length` later, unless it has
  // written them. Replaces the holder's earlier claims.
  void Claim(Ticket ticket, LockHolder holder, std::vector<LatchName> names, std::chrono::milliseconds length,
             MonotonicTime now);
  bool MayCommit(LockHolder holder, LatchName name) const;
  // `has_sent_all`: the proxy has just sent all locks that the holder should have.
  terrane::v1::ShardLocksResponse::State Renew(LockHolder holder, MonotonicTime now, bool has_sent_all = false);
  // Any holder may lack locks now.
  void DoubtAll();
  void EndClaims(LockHolder holder, MonotonicTime now);
  void End(LockHolder holder, MonotonicTime now);

  // ---- plain writes ----
  // Call it under the document's latch. False: the write must wait.
  bool Pass(LatchName name, MonotonicTime now);
  bool IsTurnOfWrites(LatchName name) const { return turns_.contains(name); }
  // The ticket becomes due when the write should try again.
  void Await(Ticket ticket, LatchName name, MonotonicTime now);

  // The transactions that have locked a write in this copy against all others.
  std::vector<LockHolder> WritersIn(CopyId copy) const;

  // ---- moves ----
  terrane::v1::HandedLocks HandOver(CopyId copy, const std::string& shard);
  std::vector<std::string> HandedTo(LockHolder holder) const;

  // Ends what has run out.
  void Expire(MonotonicTime now);
  // Ends all locks and waits.
  void Clear();
  std::vector<Ticket> TakeDue() { return std::exchange(due_, {}); }
  bool empty() const { return locks_.empty() && holders_.empty(); }

 private:
  struct Lock {
    // Without a claim and a write, it is the turn of plain writes.
    bool HasHolder() const { return is_claimed || written != terrane::v1::LOCKS_NOTHING; }
    bool StopsWrites() const { return is_claimed || written == terrane::v1::LOCKS_FULLY; }

    LockHolder holder;
    CopyId copy;  // if it is written
    terrane::v1::Locking written = terrane::v1::LOCKS_NOTHING;
    bool is_claimed = false;
  };
  struct Holding {
    std::vector<LatchName> names;
    MonotonicTime written_until = MonotonicTime::max();  // this field and the next: the greatest time if there are none
    MonotonicTime claimed_until = MonotonicTime::max();
    Ticket claiming = 0;
    bool is_replaced = false;
    bool is_complete = false;  // otherwise it may have had further locks at an earlier leader or owner
    std::vector<std::string> handed_to;
  };
  struct Wait {
    MonotonicTime until{};
    std::vector<LatchName> names;  // it waits for the last one, and then for those before it
    bool is_claim = false;
    LockHolder holder;  // this field and the next: of a claim
    std::chrono::milliseconds length{0};
  };
  struct Queue {
    std::vector<Ticket> writes;
    std::deque<Ticket> claims;
  };
  enum class Part : uint8_t { kClaims, kWritten, kAll };

  // A session has one transaction at a time. Its proxy may not know of the next one, if that runs at another proxy.
  void ReplaceEarlierOfSession(LockHolder holder, LatchName name, MonotonicTime now);
  void Advance(Ticket ticket, MonotonicTime now);
  void EndWait(Ticket ticket, MonotonicTime now);
  void Drop(LockHolder holder, Part part, MonotonicTime now);
  bool WakeWrites(LatchName name, MonotonicTime now);
  // Gives a free lock to the next claim.
  void PassOn(LatchName name, MonotonicTime now);

  absl::flat_hash_map<LatchName, Lock> locks_;
  std::map<LockHolder, Holding> holders_;
  std::map<Ticket, Wait> waits_;
  absl::flat_hash_map<LatchName, Queue> queues_;  // none is empty
  std::map<LatchName, MonotonicTime> turns_;      // of plain writes, with their ends
  std::vector<Ticket> due_;
};

}  // namespace terrane::shard
