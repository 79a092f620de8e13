// The host of the node planner (metadata/node_planner/planner.h). While this node leads, it surveys nodes and groups and carries out the
// plan. It keeps nothing that a new leader would need.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/base/mutex.h"
#include "common/runtime/loop_thread.h"
#include "metadata/node_planner/planner.h"
#include "metadata/nodes/node_survey.h"
#include "metadata/placement/survey.h"
#include "metadata/replica_frontend.h"

namespace terrane::metadata {

// Thread-safe.
class NodeLoop {
 public:
  // All must outlive this object.
  NodeLoop(Node* node, Surveyor* chunks, rpc::ChannelPool* pool)
      : node_(*node), chunks_(*chunks), replicas_(node, pool) {}
  ~NodeLoop() { Stop(); }

  // Call it once, when the node has its log.
  void Start();
  // Does not block.
  void BeginStop();
  // May be called twice.
  void Stop();
  // Begins the next round at once.
  void Poke();

  // A survey with what this loop remembers of the groups.
  NodeSurvey Look();
  // Blocks while it checks whether a shard can drain.
  node_planner::Plan MakePlan(NodeSurvey* survey);
  // Of the latest round.
  std::vector<std::string> Waits() const;
  // Whether the planner has chosen this node for a role, or has not planned since this time.
  bool MayGiveRole(const std::string& id, MonotonicTime since) const;

 private:
  struct Memory {
    uint64_t configuration = 0;
    MonotonicTime changed{0};
    uint64_t leader = 0;
    MonotonicTime leads_since{0};
    uint64_t chosen_leader = 0;  // by the planner; 0: the present one has come otherwise
    int bounces = 0;             // how often such a leader has given the lead up soon
    MonotonicTime busy_until{0};
    std::string drain_obstacle;
    MonotonicTime drain_checked{0};
  };

  void Run();
  // Returns whether it has carried out a step.
  bool Round();
  void Remember(const NodeSurvey& survey, uint64_t configuration, node_planner::Group* group)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  std::string DrainObstacle(const std::string& shard);

  Node& node_;
  Surveyor& chunks_;
  ReplicaFrontend replicas_;

  mutable Mutex mutex_;
  Term term_ ABSL_GUARDED_BY(mutex_);                             // to which the next values belong
  std::map<std::string, Memory> groups_ ABSL_GUARDED_BY(mutex_);  // by shard; "": the metadata service
  std::vector<std::string> waits_ ABSL_GUARDED_BY(mutex_);
  std::set<std::string> chosen_ ABSL_GUARDED_BY(mutex_);
  MonotonicTime planned_at_ ABSL_GUARDED_BY(mutex_){0};
  std::optional<MonotonicTime> paused_at_ ABSL_GUARDED_BY(mutex_);
  LoopThread loop_;
};

}  // namespace terrane::metadata
