// A disk for one core in tests: what was synced survives a crash, what was only written may or may not.
#pragma once

#include <algorithm>
#include <deque>
#include <utility>
#include <vector>

#include "raft/core.h"

namespace terrane::raft {

class SimulatedDisk {
 public:
  struct Write {
    uint64_t sequence = 0;
    std::optional<SnapshotReference> snapshot;
    std::optional<Position> truncate_from;
    std::vector<Entry> entries;
    std::optional<HardState> hard_state;
    std::vector<Message> messages;  // may go when it is synced

    bool HasOnlyMessages() const { return !snapshot && !truncate_from && entries.empty() && !hard_state; }
  };

  void Format(RestoredState state) { durable_ = std::move(state); }

  // Takes what a Ready wants persisted. REQUIRES: ready->sequence != 0.
  void Submit(Ready* ready) {
    pending_.push_back({ready->sequence, std::move(ready->snapshot), ready->truncate_from, std::move(ready->entries),
                        ready->hard_state, std::move(ready->messages_after_persist)});
  }
  bool HasPending() const { return !pending_.empty(); }
  bool HasPendingSnapshot() const {
    return std::ranges::any_of(pending_, [](const Write& write) { return write.snapshot.has_value(); });
  }
  size_t pending() const { return pending_.size(); }
  const Write& OldestPending() const { return pending_.front(); }

  // Syncs the oldest write and returns it.
  Write SyncOldest() {
    Write write = std::move(pending_.front());
    pending_.pop_front();
    Apply(write);
    return write;
  }

  // Power cut: of what was not synced, the first `kept` writes happen to have reached the platter.
  void Crash(size_t kept) {
    for (; kept > 0 && !pending_.empty(); --kept) SyncOldest();
    pending_.clear();
  }

  // Cuts the log up to an index that is synced.
  void Cut(const SnapshotReference& snapshot) {
    while (durable_.snapshot.index < snapshot.index) {
      durable_.snapshot.index = durable_.snapshot.index + 1;
      durable_.entries.erase(durable_.entries.begin());
    }
    durable_.snapshot = snapshot;
  }

  Position last() const { return durable_.snapshot.index + durable_.entries.size(); }
  Position base() const { return durable_.snapshot.index; }
  // REQUIRES: base() < index <= last().
  const Entry& At(Position index) const { return durable_.entries[index.value() - base().value() - 1]; }
  // Empty if the log no longer has the first entry.
  std::vector<Entry> Read(const Load& load) const {
    std::vector<Entry> entries;
    size_t bytes = 0;
    for (Position i = load.from; i > base() && i <= std::min(load.to, last()) && bytes <= load.max_bytes; i = i + 1) {
      bytes += Cost(entries.emplace_back(At(i)));
    }
    return entries;
  }
  // What a start finds, for a state machine that is durable at `applied`. It reads only the last `in_memory` entries.
  RestoredState Restore(Position applied, size_t in_memory = SIZE_MAX) const {
    RestoredState state = durable_;
    state.applied = applied;
    const auto read = state.entries.end() - static_cast<ptrdiff_t>(std::min(in_memory, state.entries.size()));
    for (auto entry = state.entries.begin(); entry != read; ++entry) {
      if (!state.stored.empty() && state.stored.back().term == entry->term) state.stored.pop_back();
      state.stored.push_back({entry->index, entry->term});
      if (entry->type == EntryType::kConfiguration) state.stored_configurations.push_back(*entry);
    }
    state.entries.erase(state.entries.begin(), read);
    return state;
  }

 private:
  void Apply(const Write& write) {
    if (write.snapshot) {
      durable_.snapshot = *write.snapshot;
      durable_.entries.clear();
    }
    if (write.truncate_from) {
      durable_.entries.resize(write.truncate_from->value() - durable_.snapshot.index.value() - 1);
    }
    durable_.entries.insert(durable_.entries.end(), write.entries.begin(), write.entries.end());
    if (write.hard_state) durable_.hard_state = *write.hard_state;
  }

  RestoredState durable_;
  std::deque<Write> pending_;
};

}  // namespace terrane::raft
