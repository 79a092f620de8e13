// Sends the heartbeats of a running node, and lets it follow their answers: it takes other roles, or ends.
#pragma once

#include <functional>
#include <future>

#include "common/base/mutex.h"
#include "common/runtime/loop_thread.h"
#include "server/node/address_exchange.h"
#include "server/node/heartbeat_link.h"
#include "server/node/node_file.h"

namespace terrane::node {

// Thread-safe.
class NodeAgent {
 public:
  // Begins to stop and start roles until they are those of the stored file. Must not block, so that heartbeats continue.
  using ChangeRoles = std::function<std::future<void>()>;

  // All must outlive this object. `running` has the roles of this process.
  NodeAgent(NodeFile running, StoredNodeFile* stored, HeartbeatLink* link, AddressExchange* addresses,
            ChangeRoles change_roles);
  ~NodeAgent() { Stop(); }

  // Whether the metadata service has answered, also with a refusal.
  bool HasAnswer() const;
  // kFailedPrecondition: the node must not serve. The agent has asked the process to stop.
  absl::Status Refusal() const;
  // Tells the metadata service that this process is about to end.
  void AnnounceStop();
  // May be called twice.
  void Stop();

 private:
  void Run();
  // Returns whether the next one should follow soon.
  bool Beat();
  absl::Status Follow(const v1::NodeHeartbeatResponse& answer);

  // Used only by the thread:
  NodeFile running_;
  StoredNodeFile& stored_;
  HeartbeatLink& link_;
  AddressExchange& addresses_;
  const ChangeRoles change_roles_;
  std::future<void> change_;  // valid while the roles change
  bool has_failed_ = false;   // the last heartbeat; it was logged

  mutable Mutex mutex_;
  bool has_answer_ ABSL_GUARDED_BY(mutex_) = false;
  absl::Status refusal_ ABSL_GUARDED_BY(mutex_);
  bool stops_ ABSL_GUARDED_BY(mutex_) = false;
  LoopThread loop_;
};

}  // namespace terrane::node
