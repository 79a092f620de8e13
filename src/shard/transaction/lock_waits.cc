// How requests and fences wait for the locks of prepared transactions.
#include <algorithm>
#include <future>

#include "net/rpc/transaction_errors.h"
#include "shard/state/entry_level.h"
#include "shard/transaction/transaction_path.h"

namespace terrane::shard {

namespace v1 = terrane::v1;

namespace {

constexpr std::chrono::milliseconds kFenceWaitsForLocks{100};
// The coordinator repeats a refused fence well within this time.
constexpr std::chrono::milliseconds kClosedForFence{300};
// After so many tests of a filter on a document, it is cheaper to wait.
constexpr int kMostTestsOfPrepared = 10'000;

bool MayMatch(const Prepared& prepared, CollectionId collection, std::span<const document::Filter* const> filters,
              int* tests) {
  for (const v1::WriteEntry& part : prepared.entry().parts()) {
    if (CollectionId(part.collection_id()) != collection) continue;
    for (const v1::Change& change : part.changes()) {
      // Check fails for a filter that needs an index, such as $text.
      const auto matches = [&](const document::Filter* filter) {
        return ++*tests > kMostTestsOfPrepared || filter->Check(change.document()).value_or(true);
      };
      if (!change.document().empty() && std::ranges::any_of(filters, matches)) return true;
    }
  }
  return false;
}

}  // namespace

bool TransactionPath::AwaitUnlocked(Locks::Condition blocks, std::function<void(bool)> then,
                                    std::chrono::nanoseconds limit) {
  return core_->applier->locks().Await(std::move(blocks), timer_, limit, std::move(then));
}

absl::Status TransactionPath::BlockUntilUnlocked(Locks::Condition blocks) {
  const auto ended = std::make_shared<std::promise<bool>>();
  std::future<bool> unlocked = ended->get_future();
  if (!AwaitUnlocked(std::move(blocks), [ended](bool in_time) { ended->set_value(in_time); })) return absl::OkStatus();
  return unlocked.get() ? absl::OkStatus() : rpc::DocumentLocked();
}

bool TransactionPath::AwaitOrderedWrites(std::vector<CopyRange> ranges, DoneCallback then) {
  const std::shared_ptr<const PreparedList> all = core_->applier->locks().All();
  if (all->empty() || !core_->proposer->ServingTerm().ok()) return false;
  auto blocks = [ranges = std::move(ranges), newest = all->back()->time()](const Prepared& prepared) {
    return prepared.time() <= newest && AreOrderedWrites(prepared.entry().parts()) && prepared.LocksIn(ranges);
  };
  return AwaitOnWorker(std::move(blocks), std::move(then));
}

bool TransactionPath::AwaitMatches(CollectionId collection, std::span<const document::Filter* const> filters,
                                   DoneCallback then) {
  const std::shared_ptr<const PreparedList> all = core_->applier->locks().All();
  if (all->empty() || !core_->proposer->ServingTerm().ok()) return false;
  PreparedList matching;
  int tests = 0;
  for (const SharedPrepared& prepared : *all) {
    if (MayMatch(*prepared, collection, filters, &tests)) matching.push_back(prepared);
  }
  return AwaitAll(std::move(matching), std::move(then));
}

bool TransactionPath::AwaitAll(PreparedList some, DoneCallback then) {
  if (some.empty()) return false;
  auto blocks = [some = std::move(some)](const Prepared& prepared) {
    return std::ranges::any_of(some, [&](const SharedPrepared& one) { return one.get() == &prepared; });
  };
  return AwaitOnWorker(std::move(blocks), std::move(then));
}

bool TransactionPath::AwaitOnWorker(Locks::Condition blocks, DoneCallback then) {
  return AwaitUnlocked(std::move(blocks), [this, then = std::move(then)](bool unlocked) {
    if (!unlocked) return then(rpc::DocumentLocked());
    if (!core_->executor->Post([then] { then(absl::OkStatus()); }))
      then(Unavailable("the server is overloaded or stopping"));
  });
}

Locks::Condition TransactionPath::PreparedByNow(CopyId copy) const {
  std::vector<terrane::v1::RetryId> attempts;
  const std::shared_ptr<const PreparedList> all = core_->applier->locks().All();
  for (const SharedPrepared& prepared : *all) {
    if (prepared->LocksIn(copy, KeyRange())) attempts.push_back(prepared->entry().attempt());
  }
  // Their later pieces count too.
  return [attempts = std::move(attempts)](const Prepared& prepared) {
    return std::ranges::any_of(attempts, [&prepared](const auto& attempt) { return prepared.Is(attempt); });
  };
}

std::chrono::milliseconds TransactionPath::LockedFor(CopyId copy, const KeyRange& range) const {
  const SharedPrepared oldest =
      core_->applier->locks().Find([&](const Prepared& one) { return one.LocksIn(copy, range); });
  return oldest == nullptr ? std::chrono::milliseconds(0) : core_->proposer->LogWall() - WallOfHybrid(oldest->time());
}

void TransactionPath::Fence(v1::ShardEntry entry, std::function<void(absl::StatusOr<EntryResult>)> done) {
  const std::vector<CopyRange> chunks = ChunksClosedBy(entry);
  const MonotonicTime now = core_->clock->Now();
  closures_.AwaitFence(chunks, now, now + kClosedForFence);
  const auto applied = [this, chunks, done = std::move(done)](absl::StatusOr<EntryResult> result) {
    if (!result.ok() || result->outcome != Outcome::kLocked) closures_.AwaitFence(chunks, core_->clock->Now(), {});
    done(std::move(result));
  };
  // The applier decides, also after the time is over: a Prepare may still be on its way through the log.
  const auto propose = [this, entry = std::move(entry), applied] { core_->proposer->Propose(entry, applied); };
  const auto later = [this, propose, applied](bool) {
    if (!core_->executor->Post(propose)) applied(Unavailable("the server is overloaded or stopping"));
  };
  if (!AwaitUnlocked([chunks](const Prepared& one) { return one.LocksIn(chunks); }, later, kFenceWaitsForLocks))
    propose();
}

}  // namespace terrane::shard
