// The types of the Raft core: entries, hard state, configurations, snapshots and messages. Plain values.
//
// Names follow the Raft paper ("In Search of an Understandable Consensus Algorithm", extended version) and Ongaro's
// thesis ("Consensus: Bridging Theory and Practice"); section numbers in src/raft refer to the thesis.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/clock.h"
#include "common/base/ids.h"

namespace terrane::raft {

// A replica of a group. 0: none.
using ReplicaId = StrongId<struct ReplicaIdTag>;

constexpr Position operator+(Position position, uint64_t count) {
  return Position(position.value() + count);
}
// REQUIRES: count <= position.
constexpr Position operator-(Position position, uint64_t count) {
  return Position(position.value() - count);
}

// Immutable, shared bytes. An entry is in the log view, in messages, in the log writer's batch and in the apply queue
// at the same time; copying it costs one atomic increment. Safe to read from several threads.
class Payload {
 public:
  Payload() = default;
  Payload(std::string bytes)  // NOLINT(google-explicit-constructor): an entry is written like a string
      : bytes_(bytes.empty() ? nullptr : std::make_shared<const std::string>(std::move(bytes))) {}
  Payload(const char* bytes) : Payload(std::string(bytes)) {}  // NOLINT(google-explicit-constructor)

  std::string_view view() const { return bytes_ ? std::string_view(*bytes_) : std::string_view(); }
  size_t size() const { return bytes_ ? bytes_->size() : 0; }
  bool empty() const { return bytes_ == nullptr; }
  friend bool operator==(const Payload& a, const Payload& b) { return a.bytes_ == b.bytes_ || a.view() == b.view(); }

 private:
  std::shared_ptr<const std::string> bytes_;  // null is empty
};

// Stored in log files, so the numbers never change.
enum class EntryType : uint8_t {
  kNormal = 0,         // data for the state machine
  kNoOp = 1,           // begins a term; without data
  kConfiguration = 2,  // data is an encoded Configuration
};

struct Entry {
  Term term;
  Position index;  // greater by one than that of the entry before
  EntryType type = EntryType::kNormal;
  Payload data;

  friend bool operator==(const Entry&, const Entry&) = default;
};

// Entries of one term that follow each other. They begin after the run before.
struct TermRun {
  Position last;
  Term term;

  friend bool operator==(const TermRun&, const TermRun&) = default;
};

// What a replica must have on disk before it answers.
struct HardState {
  Term term;       // the latest term that this replica has seen; never decreases
  ReplicaId vote;  // the candidate that got its vote in `term`; 0: none

  friend bool operator==(const HardState&, const HardState&) = default;
};

// Limit for voters and learners together.
inline constexpr size_t kMembersMax = 64;

// The members of a group. Valid as soon as its entry is in the log, committed or not. Both lists are sorted, and no
// member is in both.
struct Configuration {
  std::vector<ReplicaId> voters;
  std::vector<ReplicaId> learners;
  // What the host tells the whole group about a member: its address and its directory. The core does not read it. Only
  // for members, and only if not empty. If it changes, a leader forgets what it knew about that member's log.
  std::map<ReplicaId, std::string> about;

  bool IsVoter(ReplicaId id) const;
  bool IsLearner(ReplicaId id) const;
  bool Contains(ReplicaId id) const { return IsVoter(id) || IsLearner(id); }
  bool empty() const { return voters.empty() && learners.empty(); }
  // At least one voter, at most kMembersMax members, lists sorted and disjoint, no id 0, `about` only for members and
  // never empty.
  bool IsValid() const;

  friend bool operator==(const Configuration&, const Configuration&) = default;
};

// The data of a kConfiguration entry. Decode returns nullopt for bytes that Encode cannot have made: unsorted,
// overlapping, without voters, too short or too long.
std::string EncodeConfiguration(const Configuration& configuration);
std::optional<Configuration> DecodeConfiguration(std::string_view bytes);

// Names the state at a position. The core never holds the state itself.
struct SnapshotReference {
  Position index;               // the last position that the state contains
  Term term;                    // of that entry
  Configuration configuration;  // the one that is valid at `index`
  std::string address;          // where the host finds the data; not read by the core, and empty if the core made this

  friend bool operator==(const SnapshotReference&, const SnapshotReference&) = default;
};

// Sent between different versions of the program, so the numbers never change.
enum class MessageType : uint8_t {
  kPreVote = 1,
  kPreVoteAnswer = 2,
  kVote = 3,
  kVoteAnswer = 4,
  kAppend = 5,
  kAppendAnswer = 6,
  kHeartbeat = 7,
  kHeartbeatAnswer = 8,
  kInstallSnapshot = 9,
  kSnapshotAnswer = 10,
  kTimeoutNow = 11,
  kReadIndex = 12,
  kReadIndexAnswer = 13,
};
std::string_view ToString(MessageType type);

// A message from one replica to another. These are the fields of each type; all others are zero. An answer's `reject`
// means no.
//
//   PreVote          index, log_term: the candidate's last entry
//                    campaign_term: the term that it would begin
//   PreVoteAnswer    campaign_term: from the question
//                    reject
//   Vote             index, log_term: the candidate's last entry
//                    transfer: its leader told it to begin the election (3.10)
//   VoteAnswer       reject
//   Append           index, log_term: the entry before `entries`
//                    entries
//                    commit: the leader's commit index
//   AppendAnswer     if not rejected:
//                      index: the follower's log equals the leader's up to here and is synced; never after the last
//                        entry of the question
//                    if rejected, because the log does not match or the question's term is old:
//                      index: from the question
//                      hint_index, hint_term: the last entry of the follower that may match
//   Heartbeat        index, log_term: the last entry of the receiver that the leader knows to match
//                    commit: the leader's commit index, at most `index`
//                    context: number of the round
//                    hint_index: a replica that has applied up to here has everything that was committed anywhere
//                      when this was sent. It is the leader's commit index or, before the first commit of its term,
//                      the first entry of the term; never 0, and perhaps not yet in the receiver's log
//                    echo: a value of the receiver's own clock. It comes from the receiver's last answer before the
//                      leader sent the newest round that a majority has answered; 0: there was none. See LeaderWord
//                    needed: all members have the entries up to here in their logs
//                    covered: a majority of the voters has applied up to here and has a sound state, without the
//                      receiver; 0: unknown. See Core::Covered
//                    reject: the leader knows that the receiver has no state, and `covered` rests on later answers
//                    disk_delay: of the sender (DiskWatch::delay); older programs do not send it
//   HeartbeatAnswer  context: from the question
//                    commit: the last position that the receiver has applied
//                    echo: its clock in nanoseconds; only the receiver itself can interpret it
//                    reject: it has no sound state, so it only stores entries
//                    disk_delay
//                    transfer: its disk has just been clearly faster than the leader's slow one
//   InstallSnapshot  snapshot
//   SnapshotAnswer   index, log_term: the state that is now installed and synced
//                    reject: the snapshot was not installed
//   TimeoutNow       disk_delay; tells the receiver to begin an election
//   ReadIndex        context: the host's number of the read
//   ReadIndexAnswer  context: from the question
//                    index: the read must wait until this is applied
//                    reject
struct Message {
  MessageType type = MessageType::kHeartbeat;
  ReplicaId from;
  ReplicaId to;
  Term term;  // of the sender
  Position index;
  Term log_term;
  Position commit;
  bool reject = false;
  bool transfer = false;
  Term campaign_term;
  Position hint_index;
  Term hint_term;
  uint64_t context = 0;
  uint64_t echo = 0;
  Position needed;
  Position covered;
  std::optional<MonotonicTime> disk_delay;
  // Not sent. The host sets it in a PreVote or Vote that it receives, and finds it in the answer: which of the candidate's
  // directories asks. Two directories with one id are two candidates.
  uint64_t directory = 0;
  std::vector<Entry> entries;
  std::shared_ptr<const SnapshotReference> snapshot;  // set in InstallSnapshot only

  // Only the leader of `term` sends these messages, and they alone change a follower's log and state.
  bool IsOfLeader() const {
    return type == MessageType::kAppend || type == MessageType::kHeartbeat || type == MessageType::kInstallSnapshot;
  }

  // Votes and heartbeats must not wait for large entries, so the host sends them on a connection of their own.
  bool IsUrgent() const { return type != MessageType::kAppend && type != MessageType::kInstallSnapshot; }
};

// For logs and tests, such as "1->2 Append term 3 prev 4/2 commit 4 entries [5/3]".
std::string ToString(const Message& message);

}  // namespace terrane::raft
