// Recognizes an old copy of the metadata on the disk of a node that has no peers.
//
// Peers would recognize it (raft/replication/identity.h). The only voter asks the shards instead: ids of copies and moves only
// grow, so a shard that knows an id which this node has never issued proves that the node's disk is an old copy. Shards
// store those ids in their logs anyway. Without this check, a machine whose disk was put back would serve chunks that
// have moved away since.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <thread>

#include "absl/status/status.h"
#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "metadata/state/state.h"
#include "net/rpc/channel.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::metadata {

class Node;

// Returns what the report of a shard's replica proves, for people, or "" if the state may be the newest. The state must
// be read after the report was made. Pure.
std::string ProofOfNewerState(const State& state, const v1::DescribeResponse& report);

// Thread-safe.
class OldDiskCheck {
 public:
  // `on_old` is called once, on a thread of this object, if the disk is an old copy. `node` and `pool` must outlive it.
  OldDiskCheck(Node* node, rpc::ChannelPool* pool, std::function<void(const absl::Status&)> on_old);
  ~OldDiskCheck() { Stop(); }

  // This node leads now. Begins to ask, if it is the only voter. Does not block.
  void StartLeading();
  // The shards that must still confirm that the disk is no old copy, apart from `except`: "s2, s3". Empty: none.
  std::string Missing(const std::string& except) const;
  // Returns when each shard was asked once, and no answer has shown an old copy. A shard may have given no answer.
  // kUnavailable: not so until the deadline.
  absl::Status AwaitFirstRound(MonotonicTime deadline) const;
  void Stop();

 private:
  void Run();
  // Asks the shards that have not confirmed. Returns true if none is left, or if the disk is an old copy.
  bool Ask();

  Node& node_;
  rpc::ChannelPool* const pool_;
  const std::function<void(const absl::Status&)> on_old_;
  mutable Mutex mutex_;
  mutable ConditionVariable wake_;
  bool leading_ ABSL_GUARDED_BY(mutex_) = false;
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  bool first_round_passed_ ABSL_GUARDED_BY(mutex_) = false;
  bool asked_ ABSL_GUARDED_BY(mutex_) = false;             // the next values are valid
  std::set<std::string> missing_ ABSL_GUARDED_BY(mutex_);  // shards without an answer
  std::thread thread_;
};

}  // namespace terrane::metadata
