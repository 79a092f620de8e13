// Looks at all replicas once a second while this node leads, so that `status` can tell lasting ailments from brief ones.
#pragma once

#include <vector>

#include "cluster/health/ailments.h"
#include "cluster/health/replica_views.h"
#include "common/base/mutex.h"
#include "common/runtime/loop_thread.h"

namespace terrane::metadata {

class Node;

// As this node sees the metadata service. Call it on the leader.
health::GroupViews ViewsOfMetadata(const Node& node);

// Thread-safe.
class HealthWatch {
 public:
  explicit HealthWatch(const Node* node) : node_(*node) {}
  ~HealthWatch() { Stop(); }
  HealthWatch(const HealthWatch&) = delete;
  HealthWatch& operator=(const HealthWatch&) = delete;

  // Call it once, when the node has its log.
  void Start();
  // May be called twice.
  void Stop();
  // As AilmentHistory::Report.
  void Report(const std::vector<health::Ailment>& present, v1::StatusResponse* status) const;

 private:
  std::vector<health::Ailment> Look() const;

  const Node& node_;
  mutable Mutex mutex_;
  health::AilmentHistory history_ ABSL_GUARDED_BY(mutex_);
  LoopThread loop_;
};

}  // namespace terrane::metadata
