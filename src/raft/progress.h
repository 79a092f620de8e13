// What a leader knows about one peer.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>

#include "common/base/clock.h"
#include "raft/types.h"

namespace terrane::raft {

// How a leader sends entries to a peer:
//
//   probe       one message at a time, until an answer tells where the logs agree
//   replicate   sends ahead, up to a limit in bytes
//   snapshot    the peer needs entries that the log no longer has; only heartbeats are sent
//
//   probe     -- success --> replicate
//   replicate -- rejected --> probe
//   probe, replicate -- `next` is no longer in the log --> snapshot
//   snapshot  -- installed --> replicate
enum class ProgressState : uint8_t { kProbe, kReplicate, kSnapshot };

struct Progress {
  ReplicaId id;
  std::string about;  // what the configuration says about the peer; if it changes, the peer has another log
  Position match;     // the peer's log is synced and equal to ours up to here; never decreases within a term
  Position next;      // first position to send next; match < next <= last + 1
  ProgressState state = ProgressState::kProbe;
  bool probe_sent = false;                           // in kProbe: the message was sent
  Position snapshot_index;                           // in kSnapshot: position of the snapshot that was offered
  MonotonicTime snapshot_sent_at{0};                 // in kSnapshot
  std::deque<std::pair<Position, size_t>> inflight;  // in kReplicate: (last position, bytes) of each unanswered message
  size_t inflight_bytes = 0;                         // their total size
  Position commit_sent;                              // greatest commit index that was sent with an Append
  Position applied;                                  // as the peer reported
  bool has_state = true;                             // as the peer reported
  bool loading = false;                              // the host reads entries for it from the disk
  uint64_t stateless_round = 0;                      // without a state: the leader's round when it learned that
  std::optional<MonotonicTime> disk_delay;           // as the peer reported; an older program does not
  bool relieves = false;                             // it has offered to replace this leader, whose disk is slow
  // One message at a time is timed until it is acknowledged: its last entry, and when it was sent.
  std::optional<std::pair<Position, MonotonicTime>> timed;
  MonotonicTime acknowledged_after{0};  // of the last such message
  // When its last answer of this term arrived. If `heard` is false: since when the leader has waited for one.
  MonotonicTime heard_at{0};
  bool heard = false;  // it has answered in this term
  // If appends are unanswered at this time, the next answered heartbeat makes the leader ask the peer where it is.
  MonotonicTime nudge_at{0};
  uint64_t round = 0;  // greatest heartbeat round that it has answered
  uint64_t clock = 0;  // the peer's own clock, from its latest answer
  // `clock` at the time when each of the latest rounds was sent; the last belongs to the leader's current round.
  std::deque<uint64_t> clock_when_sent;

  void BecomeProbe();
  void BecomeReplicate();
  void BecomeSnapshot(Position index, MonotonicTime now);

  // Returns true if `match` has grown. A smaller index comes from an old answer and changes nothing.
  bool UpdateMatch(Position index);
  // The peer has no matching entry at `rejected`; its log may match up to `hint`. Returns false for an old answer.
  bool Rejected(Position rejected, Position hint);
  void AddInflight(Position last, size_t bytes);
  // How long the peer needed for the last timed message, or has needed for the current one if that is longer.
  MonotonicTime AcknowledgementDelay(MonotonicTime now) const;
};

}  // namespace terrane::raft
