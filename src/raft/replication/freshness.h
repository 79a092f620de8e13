// How recent the applied state of a replica is.
#pragma once

#include <optional>

#include "common/base/clock.h"
#include "common/base/ids.h"
#include "raft/core.h"

namespace terrane::replication {

// Pure. It cannot use the core's commit index, because a follower's is never greater than the end of its own log.
class Freshness {
 public:
  // `word`: the leader's latest report of how far the group has committed. `applied`: this replica's applied position.
  void Note(const std::optional<raft::LeaderWord>& word, Position applied) {
    if (!word) return;
    // A new leader may report a smaller position than the last one. The entries after it may never be committed, so the
    // smaller position replaces the one that is waited for.
    if (!unseen_ || word->committed < unseen_->committed) unseen_ = word;
    if (applied < unseen_->committed) return;
    as_of_ = unseen_->at;
    unseen_ = word;
    if (applied < word->committed) return;
    as_of_ = word->at;
    unseen_.reset();
  }

  // This replica has applied everything that was committed at this time. nullopt: not known yet.
  std::optional<MonotonicTime> as_of() const { return as_of_; }

 private:
  std::optional<MonotonicTime> as_of_;
  // A later report than that of as_of_, whose position is not applied yet. It is kept until it is, even if newer ones
  // arrive. So a replica that always lags a little still knows by how much.
  std::optional<raft::LeaderWord> unseen_;
};

}  // namespace terrane::replication
