// What the core knows of the log: the terms of all entries, and the newest entries themselves.
#pragma once

#include <deque>
#include <optional>
#include <vector>

#include "raft/types.h"

namespace terrane::raft {

// Not thread-safe. Describes entries [first, last] without a gap. Those before first_in_memory() are only on the host's
// disk. Of the entry before `first` only the term is known.
class LogView {
 public:
  // Empties the log. The next entry follows (index, term).
  void Reset(Position index, Term term);

  Position first() const { return base_ + 1; }
  Position first_in_memory() const { return last() + 1 - entries_.size(); }
  Position last() const { return runs_.empty() ? base_ : runs_.back().last; }
  Position base() const { return base_; }  // first() - 1
  Term base_term() const { return base_term_; }
  Term last_term() const { return runs_.empty() ? base_term_ : runs_.back().term; }
  // nullopt: before base() or after last().
  std::optional<Term> TermAt(Position index) const;
  bool Matches(Position index, Term term) const { return TermAt(index) == term; }
  // REQUIRES: first_in_memory() <= index <= last().
  const Entry& At(Position index) const { return entries_[index.value() - first_in_memory().value()]; }

  // REQUIRES: entry.index == last() + 1 and entry.term >= last_term().
  void Append(Entry entry);
  // Appends entries that are only on disk. REQUIRES: none is in memory, run.last > last() and run.term >= last_term().
  void AppendStored(TermRun run);
  // Removes [from, last]. REQUIRES: from >= first().
  void TruncateFrom(Position from);
  // Removes entries up to and including `index`. REQUIRES: index <= last(). Does nothing if they are already gone.
  void Compact(Position index);
  // Frees the oldest entries in memory while they cost more than `keep_bytes`, but none after `limit`. Their terms stay.
  void Release(Position limit, size_t keep_bytes);

  // Entries [from, to], up to max_bytes, but at least one. REQUIRES: first_in_memory() <= from.
  std::vector<Entry> Slice(Position from, Position to, size_t max_bytes) const;
  // The greatest position <= index whose term is <= term, or base() if there is none. A log that has `term` at `index`
  // cannot agree with this one after that position. This finds the point where two logs diverge in few messages
  // (section 5.3 of the paper).
  Position LastNotNewerThan(Position index, Term term) const;

  // Size of the data in memory.
  size_t bytes() const { return bytes_; }

 private:
  void Extend(TermRun run);
  void FreeOldest();

  Position base_;
  Term base_term_;
  std::deque<TermRun> runs_;   // cover (base_, last()]; their terms grow
  std::deque<Entry> entries_;  // the last one is at last()
  size_t bytes_ = 0;           // total size of the data in entries_
};

// What an entry takes besides its data, in memory and on the network.
inline constexpr size_t kEntryOverhead = 32;
inline size_t Cost(const Entry& entry) {
  return entry.data.size() + kEntryOverhead;
}

}  // namespace terrane::raft
