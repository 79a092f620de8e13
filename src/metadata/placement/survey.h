// Makes the planner's snapshot from the metadata state and from what the shards measure.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "cluster/workload/key_advice.h"
#include "cluster/workload/recent_queries.h"
#include "cluster/workload/spread_prediction.h"
#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "metadata/balancer/growth_watch.h"
#include "metadata/balancer/planner.h"
#include "metadata/balancer/spread_watch.h"
#include "metadata/placement/chunk_frontend.h"
#include "metadata/placement/field_samples.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::metadata {

// An empty name stands for all collections.
using QueriesOfCollection = std::function<workload::QueryList(const std::string& name)>;

// The state may have changed while this was made. So each command that follows from it names its preconditions.
struct Survey {
  struct RunningBatch {
    std::vector<balancer::ChunkIndex> chunks;  // that have not switched yet
    balancer::ShardIndex target = 0;
    int64_t turns = 0;
  };

  balancer::Snapshot snapshot;
  balancer::Policy policy;
  WallTime wall{0};
  std::vector<v1::Collection> collections;                     // like those of the snapshot
  std::vector<v1::Shard> shards;                               // the same
  std::vector<v1::Migration> open_moves;                       // that have not ended
  std::map<uint64_t, balancer::ChunkIndex> moving;             // by id: the moves that count against the limits
  std::map<uint64_t, RunningBatch> batches;                    // the same for batches, whose moves are not in `moving`
  std::map<balancer::ChunkIndex, uint64_t> folding;            // the moves of folds that can still be aborted
  std::map<balancer::ChunkIndex, std::string> load_keys;       // ChunkMeasure.key
  std::set<balancer::ChunkIndex> just_moved;                   // within kBetweenRequiredMoves
  std::map<uint32_t, std::string> titles;                      // by id: which index a hidden collection serves
  std::map<uint32_t, workload::SpreadPrediction> predictions;  // by id, for the best key
  std::map<uint32_t, workload::SpreadPrediction> of_present_keys;  // the same, for a spread collection
  QueriesOfCollection queries_of;

  v1::KeyRange RangeOf(balancer::ChunkIndex chunk) const;
  // shop.orders [-inf, {"k": 10})
  std::string NameOf(balancer::ChunkIndex chunk) const;
  // The same for the chunk of a step, or its whole collection.
  std::string NameOf(const balancer::Step& step) const;
  // By whose hash the step spreads its collection. Empty: by ranges of `_id`.
  std::string FieldOf(const balancer::Step& step) const;
  // None unless the step is a spread, or takes one back.
  std::vector<std::string> CostsOf(const balancer::Step& step) const;
  // Empty: there is none.
  std::string PredictionFor(uint32_t collection_id) const;
  // Sentences about hot keys, and about chunks that should move and cannot.
  std::vector<std::string> Warnings(const balancer::Plan& plan) const;
};

// A drain tries a chunk again after this time, if its move was aborted.
inline constexpr std::chrono::seconds kBetweenRequiredMoves(3);

balancer::Policy PolicyOf(const Node& node);
// The size of the shard's disk and how much of it is used, by the policy. 0: unknown.
std::pair<int64_t, int64_t> DiskOf(const v1::ShardStatistics& statistics, const balancer::Policy& policy);

// Thread-safe.
class Surveyor {
 public:
  // Both must outlive this object.
  Surveyor(Node* node, const ChunkFrontend* chunks, QueriesOfCollection queries_of)
      : node_(*node), chunks_(*chunks), queries_of_(std::move(queries_of)) {}

  // Blocks while it asks the shards. kFailedPrecondition: the cluster's feature level is too low. The predictions count
  // `imagined_shards` beside the real ones.
  absl::StatusOr<Survey> Take(MonotonicTime deadline, int imagined_shards = 0);
  // A split of the chunk has failed, and would fail again. It is not tried for some minutes.
  void NoteIndivisible(const ChunkFrontend::ChunkName& chunk);
  const QueriesOfCollection& queries_of() const { return queries_of_; }

 private:
  class Reader;

  Node& node_;
  const ChunkFrontend& chunks_;
  const QueriesOfCollection queries_of_;
  Mutex mutex_;
  // The last known loads. A chunk keeps its load after a move, until its new shard has measured it.
  std::map<ChunkFrontend::ChunkName, float> loads_ ABSL_GUARDED_BY(mutex_);
  std::map<ChunkFrontend::ChunkName, MonotonicTime> indivisible_until_ ABSL_GUARDED_BY(mutex_);
  FieldSamples samples_ ABSL_GUARDED_BY(mutex_);
  workload::RecentQueries recent_ ABSL_GUARDED_BY(mutex_);
  std::map<uint32_t, balancer::SpreadWatch> watches_ ABSL_GUARDED_BY(mutex_);  // by id of a collection
  std::map<uint32_t, balancer::GrowthWatch> growth_ ABSL_GUARDED_BY(mutex_);   // by id of a spread one
};

}  // namespace terrane::metadata
