// How the members of a group exchange messages. grpc_transport.h is the real implementation; tests/support has one in
// memory.
#pragma once

#include <atomic>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/ids.h"
#include "common/limits/feature_level.h"
#include "raft/replication/file_sum.h"
#include "raft/replication/identity.h"
#include "raft/replication/log_format.h"
#include "raft/replication/replicated_log.h"
#include "raft/types.h"

namespace terrane::replication {

// What one member sends to another.
struct PeerBatch {
  std::string cluster;
  std::string group;
  ReplicaId from;
  ReplicaId to;
  StartId start;                                // of the sender
  StartId acknowledged;                         // the receiver's greatest start that the sender knows; zeros: none
  bool greeting = false;                        // asks the receiver to send any batch back
  bool joining = false;                         // the sender has a new directory and no vote, and wants to be added
  Position replaced_at;                         // see raft.proto
  uint32_t feature_level = kFirstFeatureLevel;  // of the sender's program
  std::vector<raft::Message> messages;
  std::string address;  // see raft.proto
  std::string held_up;  // see raft.proto
  std::optional<v1::ReplicaCondition> condition;
  uint64_t hybrid_time = 0;  // see raft.proto
  uint32_t epoch = 0;        // see raft.proto
};

class CheckpointSink;

// What the streams of a checkpoint have found out. Thread-safe.
struct CheckpointUse {
  FileSums sums;
  std::atomic<size_t> freed{0};      // so many of its first files are delivered and removed
  std::atomic<bool> ended{false};    // a stream has sent the last file
  std::atomic<bool> damaged{false};  // set after `damage`
  std::once_flag damage_once;
  absl::Status damage;
};

// The whole state at a position, as files in a directory.
struct Checkpoint {
  std::string id;  // unique on its replica
  std::filesystem::path directory;
  LogPoint point;                               // the last entry whose effect it contains
  std::string configuration;                    // members as of `point`
  uint32_t feature_level = kFirstFeatureLevel;  // of the state; programs with a smaller one cannot read it
  // Only on the sender:
  std::vector<std::pair<std::string, uint64_t>> files;                   // names and sizes, sorted
  std::function<absl::Status(const std::filesystem::path&)> check_file;  // see ReplicatedLog::Options
  std::shared_ptr<CheckpointUse> use = std::make_shared<CheckpointUse>();
};

// How far the log of a replica reaches. LogReport in raft.proto explains the fields.
struct LogStanding {
  LogPoint last;
  Position committed;
  bool has_data = false;
  bool has_leader = false;
  std::optional<std::chrono::milliseconds> without_leader;
  std::vector<ReplicaId> voters;
  Position applied;
  std::vector<MemberStatus> members;
  v1::ReplicaCondition condition;
};

// Receives messages; ReplicatedLog implements it. Thread-safe, does not block.
class PeerReceiver {
 public:
  virtual ~PeerReceiver() = default;
  virtual void OnBatch(PeerBatch batch) = 0;
  // The peer `by` needs a state at `at_least` or later; the checkpoint with this id, if there still is one. `done` is called
  // once, on any thread, unless the log stops.
  virtual void OnCheckpointWanted(ReplicaId by, Position at_least, const std::string& id,
                                  std::function<void(absl::StatusOr<std::shared_ptr<const Checkpoint>>)> done) = 0;
  virtual LogStanding Standing() const { return {}; }
  // Notes on disk that this replica is the only voter from its next start on (lone_start.h). May block.
  virtual absl::Status PrepareLoneStart(Position /*last*/) { return absl::UnimplementedError("there is no log"); }
};

// Thread-safe. Created before the log that uses it, and must outlive it.
class Transport {
 public:
  virtual ~Transport() = default;

  // From now on, passes received batches to `receiver`. Call it once.
  virtual void Start(PeerReceiver* receiver) = 0;
  // When it returns, no call of the receiver is running, and none will begin.
  virtual void Stop() = 0;

  // Sets a member's current address. Does not block.
  virtual void SetMember(const Member& member) = 0;

  // Does not block. Batches with the same `urgent` value stay in order and have a connection of their own. Drops the
  // batch if the peer does not answer or its queue is full; Raft sends the messages again.
  virtual void Send(PeerBatch batch, bool urgent) = 0;

  // Equally near peers keep their order. May block for a moment.
  virtual void SortNearestFirst(std::vector<ReplicaId>* /*peers*/) {}

  // Reads a stream of a checkpoint at `at_least` or later from `from`, beginning at sink->Place(). Blocks. OK: the
  // stream has ended in order, perhaps before the checkpoint. kCancelled: soon after `*cancelled` became true. Other errors come from the sink, or say why
  // the peer sent no more.
  virtual absl::Status FetchCheckpoint(ReplicaId from, Position at_least, CheckpointSink* sink,
                                       const std::atomic<bool>* cancelled) = 0;
};

}  // namespace terrane::replication
