#include "raft/log_view.h"

#include <algorithm>
#include <utility>

#include "raft/check.h"

namespace terrane::raft {

void LogView::Reset(Position index, Term term) {
  base_ = index;
  base_term_ = term;
  runs_.clear();
  entries_.clear();
  bytes_ = 0;
}

std::optional<Term> LogView::TermAt(Position index) const {
  if (index < base_ || index > last()) return std::nullopt;
  if (index == base_) return base_term_;
  return std::partition_point(runs_.begin(), runs_.end(), [&](const TermRun& run) { return run.last < index; })->term;
}

void LogView::Extend(TermRun run) {
  TERRANE_RAFT_CHECK(run.term >= last_term(), "terms never fall along a log");
  if (!runs_.empty() && runs_.back().term == run.term) runs_.pop_back();
  runs_.push_back(run);
}

void LogView::Append(Entry entry) {
  TERRANE_RAFT_CHECK(entry.index == last() + 1, "entries follow each other without a gap");
  Extend({entry.index, entry.term});
  bytes_ += entry.data.size();
  entries_.push_back(std::move(entry));
}

void LogView::AppendStored(TermRun run) {
  TERRANE_RAFT_CHECK(entries_.empty() && run.last > last(), "entries on disk come before those in memory");
  Extend(run);
}

void LogView::TruncateFrom(Position from) {
  TERRANE_RAFT_CHECK(from >= first(), "what was cut off cannot be truncated");
  if (from > last()) return;
  while (!entries_.empty() && entries_.back().index >= from) {
    bytes_ -= entries_.back().data.size();
    entries_.pop_back();
  }
  const TermRun kept{from - 1, *TermAt(from - 1)};
  while (!runs_.empty() && runs_.back().last >= from) runs_.pop_back();
  if (kept.last > last()) Extend(kept);
}

void LogView::FreeOldest() {
  bytes_ -= entries_.front().data.size();
  entries_.pop_front();
}

void LogView::Compact(Position index) {
  TERRANE_RAFT_CHECK(index <= last(), "only what exists can be forgotten");
  if (index <= base_) return;
  base_term_ = *TermAt(index);
  base_ = index;
  while (!runs_.empty() && runs_.front().last <= index) runs_.pop_front();
  while (!entries_.empty() && entries_.front().index <= index) FreeOldest();
}

void LogView::Release(Position limit, size_t keep_bytes) {
  while (bytes_ + entries_.size() * kEntryOverhead > keep_bytes && entries_.front().index <= limit) FreeOldest();
}

std::vector<Entry> LogView::Slice(Position from, Position to, size_t max_bytes) const {
  std::vector<Entry> out;
  size_t bytes = 0;
  for (Position i = from; i <= to && i <= last(); i = i + 1) {
    const Entry& entry = At(i);
    bytes += Cost(entry);
    if (!out.empty() && bytes > max_bytes) break;
    out.push_back(entry);
  }
  return out;
}

Position LogView::LastNotNewerThan(Position index, Term term) const {
  index = std::min(index, last());
  // Terms never decrease along a log, so search for the first newer one.
  const auto newer =
      std::partition_point(runs_.begin(), runs_.end(), [&](const auto& run) { return run.term <= term; });
  return std::min(index, newer == runs_.begin() ? base_ : std::prev(newer)->last);
}

}  // namespace terrane::raft
