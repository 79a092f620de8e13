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

#include "proxy/global/values.h"
#include "proxy/write/own_transaction.h"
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

// Timestamps ascend in the order of the statements only if one shard follows the other.
bool MayTakeTimestamps(const WriteContext& context, const v1::WriteStatement& statement);
// For all global indexes. False: the document cannot be indexed, or a commit would have too many entries.
bool AddWantedEntriesOfInsert(const WriteContext& context, const v1::WriteStatement& insert,
                              std::vector<WantedEntry>* wanted);

// The steps of such a commit. It ends with GiveUp or Commit. The context must outlive it.
class OrderedCommit {
 public:
  explicit OrderedCommit(const WriteContext& context);

  // `reads`: false if it has only unseen inserts.
  Task<bool> Begin(bool reads);
  // Its snapshot then has all acknowledged writes. A miss needs that, because no commit checks it.
  Task<bool> BeginWithAllWrites();
  const WriteContext& inside() const { return own_.inside(); }
  Transaction& attempt() const { return own_.attempt(); }

  // Lets the shards compute the changes, chunk by chunk. False: a statement has failed, or has found nothing and must not.
  Task<bool> Evaluate(std::span<Write* const> writes, std::vector<v1::RetryRecord>* counts, bool may_miss);
  // For unseen inserts. The commit fails if one of them exists. False: it has one already.
  bool AddEntries(std::span<const WantedEntry> wanted);
  // In the order of the statements. `is_unseen`: an insert that was not evaluated. `is_named`: as in v1::Change. The write must
  // live until Commit.
  void Add(const Write& write, v1::RetryRecord counts, bool is_unseen, bool is_named);

  void GiveUp();
  // Returns whether the statements have taken effect, or an error if that is unknown.
  Task<absl::StatusOr<bool>> Commit();
  // In the place of Add and Commit, for the matches of one statement that may have changed their shard keys.
  Task<absl::StatusOr<bool>> CommitMatches(std::span<Write* const> writes, std::span<const v1::RetryRecord> counts);

 private:
  v1::RetryRecord RecordOf(const Write& write, v1::RetryRecord counts) const;
  Task<absl::StatusOr<bool>> SendCommit();

  const WriteContext& context_;
  OwnTransaction own_;
  std::vector<WriteSet::OrderedWrite> ordered_;
};

// Returns the counts of each statement, nothing if none has taken effect, or an error if that is unknown.
Task<absl::StatusOr<std::vector<v1::RetryRecord>>> CommitInOrder(const WriteContext& context,
                                                                 std::span<Write* const> writes, bool expects_entries);

}  // namespace terrane::proxy
