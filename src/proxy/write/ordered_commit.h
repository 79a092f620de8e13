// Stores statements of an ordered bulk that alternate between chunks in one commit. One after the other, each change of the
// chunk would wait for a sync.
//
// The commit stores all of them or none, so no statement takes effect without those before it. Reads wait for the prepared
// ones, so none is seen without them either. Each document gets the retry record that it would get alone. So if the commit is
// refused, the bulk can send them one after the other.
//
// They are all inserts, or all updates and deletes that name their documents. The latter first run in a transaction, and are
// committed only if each has found or inserted its document.
//
// Statements that take values of global indexes need a commit anyway, so they share one too, ordered or not. Inserts first
// expect their values to have no entries. If that fails, they run in a transaction too.
#pragma once

#include <span>
#include <vector>

#include "proxy/write/shard_write.h"

namespace terrane::proxy {

inline constexpr size_t kSyncsOfACommit = 3;
// Of updates and deletes. The changed documents wait in the proxy, and their size is not known before.
inline constexpr size_t kMostChangesInCommit = 256;

// How many of the first statements should be committed together. 0: it is not possible, or not faster.
size_t CountWritesToCommit(const WriteContext& context, std::span<Write* const> lane);

// How many statements should try the next commit. A single refusal spoils a whole one, so it shrinks faster than it grows.
class CommitSize {
 public:
  std::span<Write* const> Of(std::span<Write* const> lane) const { return lane.first(std::min(lane.size(), most_)); }
  size_t most() const { return most_; }
  void NoteCommit(size_t statements, bool has_passed) {
    most_ = has_passed ? std::max(most_, 2 * statements) : statements / 4;
  }
  // A statement has run without a commit.
  void NoteAlone(bool has_passed) { most_ = std::max<size_t>(most_, has_passed ? 2 : 0); }

 private:
  size_t most_ = SIZE_MAX;
};

// Returns the counts of each statement, nothing if none has taken effect, or an error if that is unknown.
Task<absl::StatusOr<std::vector<v1::RetryRecord>>> CommitInOrder(const WriteContext& context,
                                                                 std::span<Write* const> writes, bool expects_entries);

}  // namespace terrane::proxy
