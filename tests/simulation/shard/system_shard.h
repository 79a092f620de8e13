// A replica of a shard of the simulated system: the product's ShardHost with its requests for documents, above a store
// in memory and a simulated log. Written anew, because the product's have threads: move service, export service,
// splitter, retention, and the watches for switches and transactions in doubt.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "common/base/hybrid_clock.h"
#include "migration/steps.h"
#include "net/rpc/leader_tracker.h"
#include "shard/jobs/index_steps.h"
#include "shard/server/shard_host.h"
#include "shard/transaction/doubts.h"
#include "simulation/shard/system_serve.h"
#include "simulation/shard/system_store.h"
#include "simulation/system_executor.h"
#include "simulation/system_raft.h"
#include "simulation/system_task.h"

namespace terrane::simulation {

struct SimulatedSystem;
class ImportTask;

class ShardReplica final : public RaftReplica {
 public:
  template <typename R>
  using Reply = std::function<void(absl::StatusOr<R>)>;

  ShardReplica(SimulatedSystem* system, RaftGroup* group, std::string name);

  const std::string& shard() const { return group().name; }
  shard::Applier* applier() const { return &host_->applier(); }
  storage::MemoryStore& store() { return store_; }
  HybridClock& hybrid() { return *hybrid_; }
  SimulatedSystem& system() { return system_; }

  // ---- documents ----
  void Serve(uint16_t method, const google::protobuf::MessageLite& request, Time timeout, Reply<Message> reply);
  template <typename Request>
  void Serve(const Request& request, Time timeout, Reply<Message> reply) {
    Serve(frames::kMethodOf<Request>, request, timeout, std::move(reply));
  }

  // ---- steps of moves and splits (system_shard_steps.cc) ----
  void HandleStep(const migration::StepRequest& request, Reply<migration::StepAnswer> reply);

  // ---- for the targets of moves: any replica answers (system_shard_export.cc) ----
  void ReadSegment(const v1::ReadSegmentRequest& request, Reply<v1::SegmentBatch> reply);
  void HashRange(const v1::HashRangeRequest& request, Reply<std::vector<v1::RangeDigest>> reply);
  void ReadOplog(const v1::ReadOplogRequest& request, Reply<v1::OplogBatch> reply);
  // Segment files between replicas: takes over one, gives one.
  void HoldFile(const std::string& name, std::shared_ptr<const storage::MemorySegment> content) {
    segments_[name] = std::move(content);
  }
  std::shared_ptr<const storage::MemorySegment> FindFile(const std::string& name) const {
    auto found = segments_.find(name);
    return found == segments_.end() ? nullptr : found->second;
  }

  // Proposer::Propose, from a thread that may be stopped before.
  void ProposeEntry(v1::ShardEntry entry, std::function<void(absl::StatusOr<shard::EntryResult>)> done);
  // Proposer::TakeOverTime.
  absl::Status TakeOverTime(uint64_t time);
  void TakeOverLocks(CopyId copy, const v1::HandedLocks* locks);
  void ReadIndex(std::function<void(absl::Status)> done) override;
  // What is wrong with the entries of the chunk's complete indexes; empty: nothing. (system_shard_indexes.cc)
  std::string CompareIndexes(const shard::OwnedChunk& chunk);
  // It leads, and its log may have all kinds of entries.
  bool KnowsLastLevel() const;
  // Somebody should ask the metadata service now.
  void PokeOutcomeWatch();

 protected:
  replication::StateMachine* machine() override { return applier(); }
  Position OpenMachine() override;
  void CloseMachine(bool power) override;
  std::shared_ptr<const void> Checkpoint() override;
  absl::Status Install(const std::shared_ptr<const void>& checkpoint) override;
  void FirstApplied(const raft::Entry& entry, const replication::ApplyResult& result) override;
  bool FetchForApply(const raft::Entry& entry, const absl::Status& status, std::function<void()> again) override;
  HybridClock* clock_of_entries() override { return hybrid_.get(); }
  void Upkeep() override;
  Time SlowProposal() override;

 private:
  friend class ImportTask;
  struct Picture {
    std::shared_ptr<const storage::ReadView> view;
    std::shared_ptr<const shard::Ownership> ownership;
  };

  void CountAnswer(const absl::StatusOr<Message>& answer);

  void Step(v1::ShardEntry entry, const v1::MoveRef& move, Reply<migration::StepAnswer> reply);
  migration::StepAnswer Fill(const shard::EntryResult& result);
  absl::StatusOr<std::shared_ptr<ImportTask>> ImportOf(const v1::MoveRef& move, CopyId copy,
                                                       std::vector<std::string> endpoints);
  absl::StatusOr<shard::OwnedChunk> RecordOfImport(const MoveRef& move, CopyId copy) const;
  void EndImport(MigrationId move);
  void EndTasks();
  void ReapTasks();

  // With a picture that has applied `least`; waits for it a while.
  void Look(const v1::MoveRef& move, CopyId copy, const KeyRange& range, uint64_t least, Time patience,
            std::function<void(absl::StatusOr<Picture>)> then);
  void ReadOplogUntil(const v1::ReadOplogRequest& request, Time end, Reply<v1::OplogBatch> reply);

  void SetIndexes(const v1::SetIndexes& entry, Reply<migration::StepAnswer> reply);
  void ReportIndexes(const v1::SetIndexes& entry, const Reply<migration::StepAnswer>& reply);
  void BuildIndexes();
  void ProposeIndexStep(v1::ShardEntry entry);

  // The entries that remove the expired outcomes which name other shards, or those which do not.
  std::vector<v1::ShardEntry> ExpiredOutcomes(bool with_prepared);

  // system_shard_doubts.cc
  template <typename Response>
  void CallShard(const std::string& name, const char* what, std::function<void(ShardReplica&, Reply<Response>)> handle,
                 Reply<Response> done);
  template <typename Request, typename Response>
  void ServeOtherShard(void (shard::TransactionPath::*method)(shard::CallState, const Request*, Response*,
                                                              shard::DoneCallback),
                       const Request& request, Reply<Response> reply);
  void WatchDoubts();
  void AskOwner(const shard::Doubt& doubt, const v1::FindShardResponse& owner);
  void ExpireOutcomesOfSeveralShards();
  void InheritHistories();

  void WatchOutcomes();
  void AskForOutcome(const shard::OwnedChunk& chunk);
  void Beat();
  void FetchFiles(std::vector<std::string> names, std::function<void()> again);

  SimulatedSystem& system_;
  storage::MemorySegments segments_;
  SimulatedStore store_;

  // Of this life.
  std::unique_ptr<HybridClock> hybrid_;
  std::unique_ptr<SimulatedExecutor> executor_;
  std::unique_ptr<SimulatedTimer> timer_;
  std::unique_ptr<shard::ShardHost> host_;
  frames::Methods methods_;
  std::map<MigrationId, std::shared_ptr<ImportTask>> imports_;
  std::vector<std::shared_ptr<BlockingTask>> tasks_;  // splits, and imports that are ending
  std::map<std::pair<MigrationId, CopyId>, Time> undecided_since_;
  rpc::LeaderTracker metadata_;
  std::map<std::string, rpc::LeaderTracker> other_shards_;
  shard::Doubts doubts_;
  std::set<uint64_t> inheriting_;  // the arrivals whose history it is asking for
  bool outcome_poked_ = false;
  bool forgetting_ = false;  // ForgetMoves is proposed
  bool indexing_ = false;    // a step of an index is proposed
  std::map<CopyId, shard::IndexSteps> index_steps_;
};

}  // namespace terrane::simulation
