// The host of the planner (metadata/balancer/planner.h). While this node leads, it surveys the cluster and begins the first steps of
// the plan. It keeps nothing that a new leader would need: drains and moves are in the state, the rest is measured again.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "common/base/ids.h"
#include "common/base/mutex.h"
#include "common/runtime/executor.h"
#include "common/runtime/loop_thread.h"
#include "metadata/balancer/batches.h"
#include "metadata/placement/lost_chunks.h"
#include "metadata/placement/survey.h"

namespace terrane::metadata {

// Thread-safe.
class BalancerLoop {
 public:
  // All must outlive this object.
  BalancerLoop(Node* node, ChunkFrontend* chunks, Surveyor* surveyor)
      : node_(*node), chunks_(*chunks), surveyor_(*surveyor), splitters_("balancer-split", kSplitsAtOnce) {}
  ~BalancerLoop() { Stop(); }

  // Call it once, when the node has its log.
  void Start();
  // Does not block.
  void BeginStop();
  // Waits for the running round and splits. Cancel the calls to shards first. May be called twice.
  void Stop();
  // Begins the next round at once.
  void Poke();
  // Of the latest round; none if the balancer has nothing to look after.
  std::vector<std::string> Warnings() const;

 private:
  static constexpr int kSplitsAtOnce = 4;
  struct Running;
  using SettingValues = std::map<std::string, std::string, std::less<>>;

  void Run();
  // Returns whether moves or splits are under way.
  bool Round();
  // Whether a survey is due for the sake of folds alone.
  bool MustLookForFolds();
  // Makes a note in the snapshot while the set of shards is new.
  void WaitForNewShards(Survey* survey);
  // Begins the steps that have their turn. Those of tiny chunks follow as moves end, without a new survey. That stops when
  // the plan is some seconds old, or `settings` no longer hold.
  bool FollowPlan(const Survey& survey, std::vector<balancer::Step> steps, const SettingValues& settings);
  // Leaves those in `steps` that may follow. Returns false if this node cannot commit.
  bool BeginSteps(const Survey& survey, std::vector<balancer::Step>* steps, Running* running);
  // Waits a moment for moves to be committed, and removes them. Returns false if none was, or one was aborted.
  bool AwaitTurn(Running* running);
  absl::Status BeginMove(const Survey& survey, const balancer::Step& step, Running* running);
  absl::Status BeginBatch(const Survey& survey, const balancer::Batch& batch, Running* running);
  // Or takes one back.
  void BeginSpread(const Survey& survey, const balancer::Step& step);
  void BeginSplit(const Survey& survey, const balancer::Step& step);
  // The chunk as the state has it now. kAborted: it has changed since the survey.
  absl::StatusOr<v1::Chunk> Unchanged(const Survey& survey, balancer::ChunkIndex index);

  Node& node_;
  LostChunks lost_chunks_{&node_};
  ChunkFrontend& chunks_;
  Surveyor& surveyor_;
  // Used only by the thread:
  Term term_;
  std::set<std::string> known_shards_;
  MonotonicTime settled_at_{0};
  MonotonicTime next_fold_look_{0};

  mutable Mutex mutex_;
  std::set<std::string> splitting_ ABSL_GUARDED_BY(mutex_);  // shards; each does one split at a time
  std::vector<std::string> warnings_ ABSL_GUARDED_BY(mutex_);
  Executor splitters_;
  LoopThread loop_;
};

}  // namespace terrane::metadata
