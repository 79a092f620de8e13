// The shard's state machine: applies each entry of the log once, in order, with the same result on every replica.
//
// Several entries are stored as one batch: documents, retry records, oplog, ownership, digests and applied position,
// all or nothing.
//
// - Helpers compute the effects of writes side by side (entry_effects.h). The apply thread admits them in order.
// - Within a batch, reads see what earlier entries of the batch have written; otherwise digests would be wrong (trap
//   T70).
// - Each entry is checked again here, in log order, because a fence may have been logged since it was proposed (trap
//   T01). A refused entry changes only the applied position and the hybrid time.
// - Only the entry and the state decide whether it is refused. For a reason of its own, such as its libraries or its disk,
//   a replica stops applying.
// - The hybrid time of the log is stored too. After a restart or a checkpoint, earlier entries are not read again, but
//   new entries must not get an earlier time, even if the clock was set back (trap T44).
// - After a batch the new ownership is published for requests, and only then the proposers get their answers.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <span>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/hybrid_clock.h"
#include "common/limits/feature_level.h"
#include "common/runtime/machine_cores.h"
#include "common/runtime/published.h"
#include "document/shard_key.h"
#include "migration/ownership/ownership.h"
#include "migration/ownership/state_records.h"
#include "raft/replication/state_machine.h"
#include "shard/history/history.h"
#include "shard/state/dropped_records.h"
#include "shard/state/entry_effects.h"
#include "shard/state/entry_times.h"
#include "shard/state/fsync_locks.h"
#include "shard/state/indexes.h"
#include "shard/state/kept_views.h"
#include "shard/state/key_changes.h"
#include "shard/state/locks.h"
#include "shard/state/obstacles.h"
#include "shard/state/pending_segments.h"
#include "shard/state/recent_changes.h"
#include "shard/state/refused_commits.h"
#include "storage/store.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

// The results for proposers: for a WriteEntry only a status, which is the gate's refusal with its ErrorDetail, or OK.
// A PrepareEntry, and a TransactionEntry with `has_prepared`, also get their hybrid time as the value.
// For all other entries an EntryResult as the value and its ToStatus() as the status.
class Applier : public replication::StateMachine {
 public:
  struct Options {
    std::string shard;                          // this shard's name, for routes in refusals
    size_t max_batch_bytes = 16 << 20;          // more entries than this are stored in several batches
    std::function<void(Term)> on_leader_start;  // called on the apply thread, like the next ones
    std::function<void(Term)> on_serving;
    // Called when an entry's segment files are missing or damaged: fetches them (SegmentFiles::Provide). May block.
    // kNotFound: no replica has them, so this replica needs a peer's whole state. Null: a missing file is an error.
    std::function<absl::Status(CopyId, std::span<const storage::SegmentFile>)> provide_files;
    std::function<void(Term)> on_leader_stop;
    uint32_t feature_level = kFeatureLevel;  // of this program; other values are for tests
    History::Options history;
    bool may_add_in_background = false;  // segments, on a thread of its own
  };

  // Loads the stored state. kDataLoss: a record is damaged. kFailedPrecondition: the state belongs to a newer program.
  // `store` and `hybrid` must outlive the result.
  static absl::StatusOr<std::unique_ptr<Applier>> Open(Options options, storage::Store* store, HybridClock* hybrid);

  // ---- for request threads; thread-safe, never blocks ----------------------------------------------------------

  // The ownership after the last batch that changed it. States, tokens, fences, pins and progress of imports are up to
  // date. Digests of owned chunks are not; read those from the store (LoadOwnership()).
  std::shared_ptr<const Ownership> View() const;

  // The indexes of a copy after the last batch that changed them; null if it has none. Also for the next function.
  std::shared_ptr<const IndexesOfCopy> IndexesOf(CopyId copy) const;
  std::shared_ptr<const Indexes::Map> AllIndexes() const;
  // Grows with each change of indexes. It is odd while the store may have a change that IndexesOf does not show yet.
  uint64_t IndexChanges() const { return index_changes_.load(); }

  // Whether entries leave their segments to pending_segments().
  bool AddsInBackground() const { return options_.may_add_in_background && feature_level() >= kWayBackLevel; }
  const PendingSegments& pending_segments() const { return pending_segments_; }
  KeptViews& kept_views() { return kept_views_; }
  History& history() { return history_; }
  const KeyChanges& key_changes() const { return key_changes_; }
  Locks& locks() { return locks_; }
  const RefusedCommits& refused_commits() const { return refused_commits_; }
  // No later entry has taken a chunk from this shard. It grows before View() or the store show the loss.
  Position last_departure() const { return Position(last_departure_.load()); }
  // A copy is here before it leaves View().
  const DroppedRecords& dropped_records() const { return dropped_records_; }
  // No applied entry has written anything at a later time.
  uint64_t written_until() const { return written_until_.load(); }
  // Of the last entry that was applied since the start; 0: there is none.
  Term applied_term() const { return Term(applied_term_.load()); }
  RecentChanges& recent_changes() { return recent_changes_; }
  const std::string& shard() const { return options_.shard; }
  // The feature level to which the log was raised. No entry above it may be proposed.
  uint32_t feature_level() const { return feature_level_.load(std::memory_order_relaxed); }
  const AppliedFsyncLocks& fsync_locks() const { return fsync_locks_; }
  const storage::Store& store() const { return *store_; }

  // Allows removing oplog entries before `position`. The next batch does it, but keeps all entries that a pin needs.
  void AllowOplogTrim(Position position);
  // Does it without a batch, unless one is being applied.
  absl::Status TrimOplogIfIdle();

  // ---- replication::StateMachine, on the apply thread ----------------------------------------------------------

  Position AppliedPosition() override;
  absl::Status Apply(std::span<const replication::CommittedEntry> batch,
                     std::span<replication::ApplyResult> results) override;
  bool LookAhead(std::span<const replication::CommittedEntry> batch) override;
  absl::StatusOr<Position> MakeDurable() override;
  absl::StatusOr<Position> MakeDurableSoon() override;
  absl::Status TakeCheckpoint(const std::filesystem::path& directory) override;
  absl::Status InstallCheckpoint(const std::filesystem::path& directory) override;
  absl::Status DropState() override;
  void TolerateDamage() override { store_->TolerateDamage(); }
  uint32_t FeatureLevel() override;
  void OnLeaderStart(Term term) override;
  void OnServing(Term term) override;
  void OnLeaderStop(Term term) override;

 private:
  Applier(Options options, storage::Store* store, HybridClock* hybrid);
  absl::Status Load();
  absl::Status ReplaceStore(const std::function<absl::Status()>& replace);
  // Returns why only a newer program, or one with other libraries, can apply the entry, or OK.
  absl::Status CheckKnown(Position position, const terrane::v1::ShardEntry& entry) const;

  // Applies the first of these entries and perhaps more. Returns how many.
  absl::StatusOr<size_t> ApplySome(std::span<const replication::CommittedEntry> entries,
                                   std::span<replication::ApplyResult> results);
  absl::Status ApplyInTurn(Position position, EntryEffects* effects, replication::ApplyResult* result);
  EffectSource Source() const;

  // apply_entries.cc
  absl::Status ApplyEntry(Position position, EntryEffects* effects, replication::ApplyResult* result);
  absl::Status IngestFiles(Position position, CopyId copy, std::span<const storage::SegmentFile> files);
  // Waits for the pending segments of a copy; nullopt: of all.
  absl::Status SettleSegments(Position position, std::optional<CopyId> copy, bool only_documents = false);
  // Adds the files now, or leaves them to pending_segments_.
  absl::Status AddFiles(Position position, const terrane::v1::IngestSegment& segment);
  absl::Status ApplyKeepView(Position position, const terrane::v1::KeepView& entry, replication::ApplyResult* result);
  absl::Status ApplyIngest(Position position, const terrane::v1::ShardEntry& entry, replication::ApplyResult* result);
  absl::Status ApplyRestoredSegment(Position position, const terrane::v1::ShardEntry& entry,
                                    replication::ApplyResult* result);
  void ApplyFence(Position position, const terrane::v1::ShardEntry& entry, replication::ApplyResult* result);
  void ApplyReserveTime(Position position, const terrane::v1::ShardEntry& entry);
  void ApplyRaiseLevel(Position position, const terrane::v1::RaiseLevel& entry, replication::ApplyResult* result);
  void ApplyRelease(Position position, const terrane::v1::ShardEntry& entry, replication::ApplyResult* result);
  void ApplyDropCopy(Position position, const terrane::v1::DropCopy& entry, replication::ApplyResult* result);
  void ApplyTakeBack(Position position, const terrane::v1::TakeBack& entry, replication::ApplyResult* result);
  absl::Status ApplySettleEpoch(Position position, const terrane::v1::SettleEpoch& entry,
                                replication::ApplyResult* result);
  void NoteArrival(const terrane::v1::CompleteEntry& entry);
  void ApplyComplete(Position position, const terrane::v1::CompleteEntry& entry, replication::ApplyResult* result);

  // apply_indexes.cc
  absl::Status ApplySetIndexes(Position position, const terrane::v1::SetIndexes& entry,
                               replication::ApplyResult* result);
  absl::Status BuildAtOnce(Position position, CopyId copy);
  // For a copy that has just been created.
  absl::Status SetFirstSchema(Position position, const terrane::v1::SetIndexes& schema);
  // These three are in apply_capped.cc.
  absl::Status ApplyCappedWrite(Position position, EntryEffects* effects, replication::ApplyResult* result);
  absl::Status PlaceInCapped(Position position, terrane::v1::WriteEntry* write);
  absl::Status MakeRoomInCapped(terrane::v1::WriteEntry* write);
  // Calls `visit` for the documents of the range that the store has.
  absl::Status VisitDocuments(const terrane::v1::IndexRange& range,
                              const std::function<void(const OwnedChunk&, const storage::DocumentCursor&)>& visit);
  absl::Status ApplyBuildStep(Position position, const terrane::v1::IndexBuildStep& step,
                              replication::ApplyResult* result);
  absl::Status ApplyRepairIndexes(const terrane::v1::RepairIndexes& entry);
  absl::Status ApplyIndexRange(Position position, const terrane::v1::IndexRange& entry,
                               replication::ApplyResult* result);
  void ApplyEndIndexCheck(Position position, const terrane::v1::EndIndexCheck& entry, replication::ApplyResult* result);
  void PublishIndexes();

  // apply_reshard.cc
  absl::Status ApplyReshard(Position position, terrane::v1::ReshardEntry* entry, replication::ApplyResult* result);
  absl::Status FillChange(Position position, CopyId copy, terrane::v1::Change* change, Filling* filling);
  absl::Status FillDocument(Position position, CopyId copy, terrane::v1::Change* change, Filling* filling);
  absl::Status StoreFilled(Position position, ChangeEffect* effect);
  // The key of a document under the other pattern of a resharding; empty: it can have none.
  std::string OtherKeyOf(const std::string& pattern, std::string_view document);

  // apply_prepared.cc
  absl::Status ApplyPrepare(Position position, EntryEffects* effects, replication::ApplyResult* result);
  absl::Status ApplyResolve(Position position, EntryEffects* effects);
  // For the last piece of an attempt, before it is added.
  absl::Status CheckPieces(const Prepared& last) const;
  // For OplogEntry.prepared_since.
  uint64_t PreparedSince(uint64_t entry_time) const;
  absl::Status CheckNotLocked(const terrane::v1::WriteEntry& write) const;
  absl::Status CheckNotTaken(const UniqueCheck& check) const;
  // Returns true, and sets the result, if the entry would close a chunk that has a lock.
  bool RefuseIfLocked(const terrane::v1::ShardEntry& entry, replication::ApplyResult* result) const;

  // apply_changes.cc
  absl::Status ApplyWrite(Position position, EntryEffects* effects, replication::ApplyResult* result);
  absl::Status ApplyTransaction(Position position, EntryEffects* effects, replication::ApplyResult* result);
  // Sets the result's status if the chunk, a lock or a unique index refuses this part of an entry.
  absl::Status AdmitPart(Position position, const terrane::v1::WriteEntry& write, const EntryEffects& effects,
                         size_t part, replication::ApplyResult* result);
  // These two ask the write gate as well.
  absl::Status AdmitWrite(Position position, const EntryEffects& effects, replication::ApplyResult* result);
  absl::Status AdmitParts(Position position, const google::protobuf::RepeatedPtrField<terrane::v1::WriteEntry>& parts,
                          const EntryEffects& effects, replication::ApplyResult* result);
  // Writes all that an admitted entry does.
  absl::Status WriteEntryEffects(Position position, EntryEffects* effects);
  absl::Status ApplyImportBatch(Position position, terrane::v1::ShardEntry* entry, replication::ApplyResult* result);
  // For entries whose effects are not computed ahead.
  absl::Status ComputeNow(Position position, std::span<ChangeEffect> changes);
  // Turns a problem of ComputeEffects into an error of Apply.
  absl::Status ErrorOfEffects(Position position, const absl::Status& problem) const;
  // Keeps the documents that the changes of clients replace. Call it before WriteChanges.
  absl::Status RecordHistory(std::span<ChangeEffect> changes, EntryTimes times);
  void NoteKeyChange(const terrane::v1::KeyChangeRecord& record);
  void WriteChanges(std::span<const ChangeEffect> changes);
  void WriteOplog(Position position, const terrane::v1::OplogEntry& entry);
  void WriteOplog(Position position, uint64_t hybrid_time, std::string* entry, uint64_t subject);

  // apply_expiry.cc
  absl::Status ApplyExpireRetries(Position position, terrane::v1::ShardEntry* entry, replication::ApplyResult* result);

  // Stores the collected changes. All entries up to `applied` are then done.
  absl::Status Commit(Position applied);
  void Publish();
  void ForgetFinishedDrops();
  // Tells the store to remove dropped copies, if it was not told before.
  void ScheduleDrops();
  Position TrimPosition() const;

  const Options options_;
  storage::Store* const store_;
  HybridClock* const hybrid_;
  const size_t cores_ = static_cast<size_t>(CoresForThisProcess());
  const size_t disk_threads_ = static_cast<size_t>(ThreadsForTheDisk());
  std::atomic<uint32_t> store_format_{1};
  History history_{store_, options_.history};
  KeyChanges key_changes_;
  Locks locks_;
  RefusedCommits refused_commits_;
  std::atomic<uint64_t> last_departure_{0};
  RecentChanges recent_changes_;
  std::atomic<uint64_t> written_until_{0};
  std::atomic<uint64_t> applied_term_{0};
  PendingSegments pending_segments_{store_};
  KeptViews kept_views_;
  DroppedRecords dropped_records_;

  // Used only on the apply thread:
  Ownership ownership_;
  ChunkRecords chunk_records_;
  Indexes indexes_;
  PreparedStore prepared_;
  Obstacles obstacles_;
  uint64_t hybrid_time_ = 0;        // the greatest one that the applied entries have or reserve
  uint64_t entry_time_ = 0;         // of the last applied entry
  uint64_t saved_hybrid_time_ = 0;  // the value in the store
  std::unique_ptr<storage::ApplyBatch> batch_;
  std::vector<std::pair<CopyId, KeyRange>> scheduled_drops_;
  std::vector<std::string_view> keys_;       // reused memory
  document::ShardKeyPattern other_pattern_;  // the last one of OtherKeyOf

  std::atomic<uint64_t> index_changes_{0};  // written by the apply thread
  Published<const Ownership> view_{std::make_shared<const Ownership>()};
  Published<const Indexes::Map> index_view_{std::make_shared<const Indexes::Map>()};

  // Drops that the store has finished. The next batch removes them from the ownership. Shared, because the store's
  // janitor may still use it after the applier is gone.
  struct FinishedDrops {
    std::mutex mutex;
    std::vector<std::pair<CopyId, KeyRange>> done;
  };
  const std::shared_ptr<FinishedDrops> finished_drops_ = std::make_shared<FinishedDrops>();

  std::mutex work_mutex_;  // held while the apply thread may change pins or the oplog
  std::atomic<uint64_t> trim_allowed_{0};
  AppliedFsyncLocks fsync_locks_;
  std::atomic<uint32_t> feature_level_{kFirstFeatureLevel};  // only the apply thread changes it
};

}  // namespace terrane::shard
