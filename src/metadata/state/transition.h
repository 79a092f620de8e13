// Applies one command to the state. Private to src/metadata. The files apply_*.cc contain a function for each command.
//
// Each function checks everything before it changes anything, so a refused command has no effect.
#pragma once

#include <string>

#include "common/base/status.h"
#include "metadata/state/resharding.h"
#include "metadata/state/state.h"
#include "migration/ranges.h"
#include "migration/stages.h"

namespace terrane::metadata {

class Transition {
 public:
  Transition(State* state, int64_t now_ms, std::string request_id, Applied* out)
      : state_(*state), now_ms_(now_ms), request_id_(std::move(request_id)), out_(*out) {}

  // Returns OK if the command is done. If there was nothing to do, `changed` stays false.
  absl::Status RunAmongSteps(const v1::MetadataCommand& command);
  // Afterwards: calls FitGlobalIndexes for the collections that it has changed.
  void FitIndexes();
  bool changed() const { return changed_; }

 private:
  // RunAmongSteps, without regard to the steps that own the command's collections.
  absl::Status Run(const v1::MetadataCommand& command);
  // apply_steps.cc
  class Steps;
  absl::Status Apply(const v1::StepChange& change);
  // apply_jobs.cc
  class Jobs;
  absl::Status Apply(const v1::JobChange& change);
  absl::Status CheckJobWants(const v1::MetadataCommand::StartMigration& move);
  // apply_archives.cc
  class ArchiveChanges;
  absl::Status Apply(const v1::ArchiveChange& change);
  // apply_cluster.cc
  absl::Status Apply(const v1::MetadataCommand::InitializeCluster& command);
  absl::Status Apply(const v1::MetadataCommand::RegisterShard& command);
  absl::Status Apply(const v1::MetadataCommand::SetSetting& command);
  absl::Status Apply(const v1::MetadataCommand::RaiseLevel& command);
  // apply_collections.cc
  absl::Status Apply(const v1::MetadataCommand::CreateCollection& command);
  absl::Status Apply(const v1::MetadataCommand::CollectionReady& command);
  absl::Status Apply(const v1::MetadataCommand::DropCollection& command);
  absl::Status Apply(const v1::MetadataCommand::CollectionGone& command);
  absl::Status Apply(const v1::MetadataCommand::SplitChunk& command);
  // apply_unsharded.cc
  absl::Status Apply(const v1::MetadataCommand::CreateUnsharded& command);
  absl::Status Apply(const v1::MetadataCommand::RenameCollection& command);
  absl::Status Apply(const v1::MetadataCommand::ShardCollection& command);
  absl::Status Apply(const v1::MetadataCommand::GiveUpSharding& command);
  // apply_options.cc
  absl::Status Apply(const v1::MetadataCommand::ConfigureCollection& command);
  absl::Status CheckView(const std::string& name, const v1::CollectionOptions& options);
  absl::Status RefuseView(const v1::Collection& collection, std::string_view refused);
  absl::Status CheckMayShard(const v1::Collection& collection);
  // For a collection that is sharded from now on. Returns whether it has changed.
  static bool RelaxIdIndex(v1::Collection* collection);
  // For a resharding that spreads the collection by a field (spread_ids.h).
  void MakeIdsUnique(v1::Collection* collection);
  void UndoMakeIdsUnique(v1::Collection* collection);
  // apply_global_indexes.cc
  void TellSchema(v1::Collection* collection);
  uint32_t AddEntries(uint32_t collection, const google::protobuf::RepeatedPtrField<std::string>& shards);
  void RefillEntries(uint32_t entries);
  static v1::Index& AddIndex(const v1::Index& index, v1::Collection* collection);
  // Refuses an index that would do the same as another one of the collection.
  absl::Status RefuseTwin(const v1::Collection& collection, const v1::Index& index);
  absl::Status ChangeIndex(const v1::MetadataCommand::ConfigureCollection& command, v1::Collection* collection);
  void NoteSchemaChange(const v1::Collection& collection, v1::SchemaChange::Kind kind, v1::SchemaChange change = {});

  // apply_write_gate.cc
  absl::Status Apply(const v1::MetadataCommand::SetWriteGate& command);
  // Whether a collection may get this name, by the gates of its database. `writer` is 0 if the request names none.
  absl::Status CheckDatabaseGate(const std::string& name, uint64_t writer);
  // Whether `writer` may drop, rename or replace the collection.
  absl::Status CheckWriter(const v1::Collection& collection, uint64_t writer);
  static void CloseForWriter(uint64_t writer, v1::Collection* collection);
  absl::Status RefuseWhileClosed(const v1::Collection& collection, std::string_view afterwards);
  // apply_resharding.cc
  absl::Status Apply(const v1::MetadataCommand::StartResharding& command);
  absl::Status Apply(const v1::MetadataCommand::SteerResharding& command);
  absl::Status Apply(const v1::MetadataCommand::AdvanceResharding& command);
  absl::Status CheckMayReshard(const v1::Collection& collection, const v1::Resharding& wanted);
  // Gives the target the indexes and options that the source has now.
  void PassOnSchema(v1::Collection* source, const v1::MetadataCommand::AdvanceResharding& command);
  absl::Status CreateReshardTarget(v1::Collection* source, const v1::MetadataCommand::AdvanceResharding& command);
  absl::Status SwitchToTarget(v1::Collection* source, const v1::MetadataCommand::AdvanceResharding& command);
  void EnterStage(v1::Collection* collection, v1::Resharding::Stage stage);
  // Gives up the fences: all chunks get the next token.
  void EndSwitchAttempt(v1::Collection* collection);
  void CancelResharding(v1::Collection* collection, const std::string& why, bool failed);
  // `afterwards` says what to do, such as "rename it".
  absl::Status RefuseWhileResharded(const v1::Collection& collection, std::string_view afterwards);
  // The same for changes of indexes, options and names, which a resharding follows from feature level 21 on.
  absl::Status CheckMayChangeSchema(const v1::Collection& collection, std::string_view afterwards);
  // Cancels a resharding that the balancer has begun. Returns an error after which the command is sent again.
  absl::Status GiveWay(const v1::Collection& resharded);
  // apply_indexes.cc
  absl::Status Apply(const v1::MetadataCommand::CreateIndex& command);
  absl::Status Apply(const v1::MetadataCommand::DropIndex& command);
  absl::Status Apply(const v1::MetadataCommand::EndIndexBuild& command);
  absl::Status Apply(const v1::MetadataCommand::AdvanceGlobalIndex& command);
  absl::Status Apply(const v1::MetadataCommand::ConfigureBalancing& command);
  // apply_libraries.cc
  absl::Status Apply(const v1::MetadataCommand::ChangeVariants& command);
  absl::Status Apply(const v1::MetadataCommand::SwitchLibraries& command);
  // apply_users.cc
  absl::Status Apply(const v1::MetadataCommand::CreateUser& command);
  absl::Status Apply(const v1::MetadataCommand::UpdateUser& command);
  absl::Status Apply(const v1::MetadataCommand::DropUser& command);
  // Stores the user, or removes it if `user` is null.
  absl::Status PutUser(const std::string& name, const v1::User* user, bool needs_no_admin);
  // By its full name. A database that is not empty must be the user's.
  absl::StatusOr<const v1::User*> FindUser(const std::string& name, const std::string& database);
  // apply_roles.cc
  absl::Status Apply(const v1::RoleChange& change);
  absl::Status CheckRolesExist(const access::Roles& roles);
  absl::Status CheckCustomRole(const v1::CustomRole& role);
  // apply_query_blocks.cc
  absl::Status Apply(const v1::MetadataCommand::BlockQuery& command);
  absl::Status Apply(const v1::MetadataCommand::UnblockQuery& command);
  // apply_migrations.cc
  absl::Status Apply(const v1::MetadataCommand::StartMigration& command);
  absl::Status Apply(const v1::MetadataCommand::AdvanceMigration& command);
  absl::Status Apply(const v1::MetadataCommand::EndAttempt& command);
  absl::Status Apply(const v1::MetadataCommand::CommitMigration& command);
  absl::Status Apply(const v1::MetadataCommand::RequestAbort& command);
  absl::Status Apply(const v1::MetadataCommand::ForgetMigrations& command);
  absl::Status Apply(const v1::MetadataCommand::FreeChunk& command);
  // Adds the record of a move of the chunk, which must be free.
  v1::Migration& AddMigration(v1::Chunk* chunk, const std::string& target, uint32_t target_copy);
  // Refuses a target that does not take this range now. A job may bring chunks back to the shard that it drains.
  absl::Status CheckTarget(const v1::Chunk& chunk, const std::string& target, uint64_t job = 0);
  // Ends a move that is not committed, without waiting for the coordinator.
  void Abort(v1::Migration* record, const std::string& why);
  // apply_pause.cc
  absl::Status Apply(const v1::MetadataCommand::PauseMigration& command);
  absl::Status SetPaused(v1::Migration* record, bool paused);
  // apply_placement.cc
  absl::Status Apply(const v1::MetadataCommand::MergeChunks& command);
  absl::Status Apply(const v1::MetadataCommand::PinChunk& command);
  absl::Status Apply(const v1::MetadataCommand::SetZone& command);
  // Makes one chunk of this one and the next, which must be free and have the same copy.
  void Join(v1::Chunk* left);
  // Call it after a move has changed its stage. If it is a half of a merge, the other half follows.
  void FollowPartner(const v1::Migration& record);

  // apply_batches.cc
  absl::Status Apply(const v1::MetadataCommand::FoldChunks& command);
  absl::Status Apply(const v1::MetadataCommand::StartBatch& command);
  // The chunks with these ranges, if they may move to `target` in one batch.
  absl::StatusOr<std::vector<v1::Chunk*>> ChunksForBatch(uint32_t collection, const std::string& target,
                                                         const std::vector<v1::KeyRange>& ranges, bool is_fold);
  // The part of FollowPartner for a move of a batch.
  void FollowBatch(const v1::Migration& record);
  // With this one. None if it is in no batch.
  std::vector<v1::Migration*> MovesOfBatch(const v1::Migration& record);
  // apply_shards.cc
  absl::Status Apply(const v1::MetadataCommand::TagShard& command);
  absl::Status Apply(const v1::MetadataCommand::DrainShards& command);
  absl::Status Apply(const v1::MetadataCommand::RemoveShard& command);
  absl::Status Apply(const v1::MetadataCommand::NoteFailureDomain& command);
  absl::Status Apply(const v1::MetadataCommand::NoteRegions& command);
  // Refuses the command if the shard is unknown or removed.
  absl::StatusOr<v1::Shard*> LiveShard(const std::string& name);
  // For a shard that begins to drain. Ways back continue.
  void AbortMovesTo(const std::string& shard);
  // apply_losses.cc
  class Losses;
  absl::Status Apply(const v1::LossChange& change);
  absl::Status Apply(const v1::MetadataCommand::ReplaceLostChunk& command);
  absl::Status Apply(const v1::MetadataState& rebuilt);
  // For a shard that is being removed. The first one comes before its moves are aborted, and the second one after.
  void TakeOldCopiesOf(const v1::MetadataCommand::RemoveShard& command);
  void LoseChunks(const v1::MetadataCommand::RemoveShard& command);
  void PassToHeir(uint64_t lost_id);
  // Refuses the command for a chunk that waits for its heir.
  absl::Status CheckHasOwner(const v1::Chunk& chunk);
  // apply_nodes.cc
  absl::Status Apply(const v1::MetadataCommand::AnnounceNode& command);
  absl::Status Apply(const v1::MetadataCommand::ChangeNodes& command);
  // Null: no node has this id.
  v1::NodeRecord* FindNode(const std::string& id);
  void RetireNodesOf(const v1::Shard& shard);
  // apply_way_back.cc
  absl::Status Apply(const v1::MetadataCommand::WishWayBack& command);
  // For a move that has just entered REVERSIBLE: hands its chunk to a new way back, if one is wanted and possible.
  void OpenWindow(v1::Migration* record);
  void AddWayBack(v1::Migration* record, v1::Chunk* chunk);
  // Call it after each change of a move. If that is a way back, gives the reversible move the stage that fits.
  void FollowWayBack(const v1::Migration& back);
  // For a way back whose attempt has ended: forgets the wish if it is fulfilled, or has failed too often.
  void SettleWish(v1::Migration* back, const v1::MetadataCommand::EndAttempt& command);

  // Call it when the command takes effect. Returns the new revision.
  uint64_t Change();
  absl::Status Refuse(absl::StatusCode code, v1::ErrorDetail::Reason reason, std::string message);
  absl::Status RefuseMigration(absl::StatusCode code, v1::ErrorDetail::Reason reason, const v1::Migration& record,
                               std::string message);

  // The ready collection with this name. Refuses the command if there is none.
  absl::StatusOr<State::CollectionEntry*> ReadyCollection(const std::string& name);
  using Strings = google::protobuf::RepeatedPtrField<std::string>;
  // Refuses chunks on unknown shards or with bounds that are not in order.
  absl::Status CheckMayCreate(const std::string& name, uint64_t writer);
  absl::Status CheckChunks(const Strings& shards, const Strings& split_points);
  absl::Status CheckSplitPoints(const Strings& split_points);
  // Adds a collection with its chunks, in the state CREATING. The name must be free, or that of the collection that this
  // one `replaces`.
  State::CollectionEntry& AddCollection(const std::string& name, const std::string& shard_key, const Strings& shards,
                                        const Strings& split_points, uint32_t replaces = 0);
  // Ends the collection's moves and makes it DROPPING. The same for one that was going to replace it.
  enum class Ending { kDropped, kDroppedWithDatabase, kReplaced };
  void Drop(uint32_t id, Ending ending = Ending::kDropped);
  // The collection loses the name that it has now.
  void NoteNameChange(const v1::Collection& collection, v1::NameChange change);
  bool ServesStreams() const { return state_.feature_level() >= kChangeStreamsLevel; }
  // The collection that is going to replace this one; 0: none.
  uint32_t ReplacementOf(uint32_t id) const;

  // The chunk with exactly this range; null if there is none.
  v1::Chunk* FindExact(uint32_t collection, const v1::KeyRange& range);
  v1::Migration* FindMigration(uint64_t id);
  // Refuses the command unless the record has this stage and attempt.
  absl::StatusOr<v1::Migration*> Compare(uint64_t id, uint32_t attempt, const v1::Migration::Stage* stage);
  void Tell(const v1::Chunk& chunk);
  void CountChunks(const std::string& shard, int64_t more);
  // The chunk gets this owner and the next token.
  void GiveChunk(v1::Chunk* chunk, const std::string& shard, uint32_t copy);
  // For the fields that replicas of a smaller level do not keep.
  int64_t PlacementTime() const { return state_.feature_level() >= kPlacementLevel ? now_ms_ : 0; }
  void Tell(const v1::Migration& record);
  void Answer(const v1::Migration& record) { *out_.result.mutable_migration() = record; }
  void EnterStage(v1::Migration* record, migration::Stage stage);
  // Gives the source a new token, because the fence of the current attempt is given up.
  void RaiseToken(v1::Migration* record);
  // Allows another move or a split of the chunk.
  void FreeChunk(const v1::Migration& record);

  State& state_;
  const int64_t now_ms_;
  const std::string request_id_;
  Applied& out_;
  uint64_t hybrid_time_ = 0;  // of the command
  bool changed_ = false;
};

}  // namespace terrane::metadata
