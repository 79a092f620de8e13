// Decides what this shard owns, which requests it may serve, and which steps of a move it accepts.
//
// Pure: no thread, clock, disk or socket. The apply thread passes it the entries of the shard's log in order, so every
// replica reaches the same state. Request threads read an immutable copy (Applier::View).
//
// There is one record (OwnedChunk) for each chunk and copy. It has a state; these entries change it. F is FenceEntry, G
// is FenceReadsEntry, K is CompleteEntry:
//
//   CreateChunk --> OWNED <------------- EndAttempt, proof ----------------+
//                     | F                                                  |
//                     +--> WRITE_FENCED -- G --> READ_FENCED --------------+
//                                |                    |
//                                +---- ReleaseCopy ---+--> RELEASED -- DropCopy --> gone
//
//   PrepareCopy --> IMPORTING -- K --> COMPLETE -- OwnCopy, proof --> OWNED
//                     |   ^                |
//                     |   +-- EndAttempt --+
//                     +-- EndAttempt{abort}, DropCopy --> gone
//
//   RELEASED -- PrepareCopy{standby} --> IMPORTING      for the way back of a reversible move
//
// TakeBack, GiveUpCopy and SettleEpoch end any state, after a disaster (docs/internals/disasters.md).
//
// "Proof" is a request or write entry that names this copy with a greater token than the recorded one. Only the commit
// of a move publishes its new copy id as an owner. A standby's copy id was published before, but with smaller tokens. So copy id and greater token together prove the commit or, on a
// fenced source, that the attempt has ended. A greater token alone proves nothing (trap T54).
//
// Each Apply* function may run twice for the same step. The second time it returns kAlready with the position of the
// first time. A refused entry changes nothing, except that EndAttempt always marks the attempt as ended.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/ids.h"
#include "common/base/key_range.h"
#include "common/base/shared_table.h"
#include "storage/digest.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

using storage::ChunkDigest;

enum class ChunkState { kOwned, kWriteFenced, kReadFenced, kImporting, kComplete, kReleased };
std::string_view StateName(ChunkState state);

// The digest of what was written to [min, at) since a split began.
struct SideSum {
  Position begin;
  std::string at;
  ChunkDigest sum;
};

struct ImportedSegment {
  KeyRange range;
  Position position;  // the source's log position that the data in `range` reflects
  int64_t bytes = 0;
  int64_t documents = 0;
};

struct Import {
  std::string source;
  CopyId source_copy;
  Position pin;                           // of the source; each segment must reflect this position or a later one
  Position cursor;                        // the source's oplog is applied up to here; 0: not yet begun
  std::vector<ImportedSegment> segments;  // disjoint, in key order
  KeyRange open_range;                    // the range being copied again; valid only if open_position > 0
  Position open_position;
  Position complete;  // position of K
  Position highest_segment_position;

  // The position after which the target continues to read the source's oplog.
  Position Cursor() const { return cursor.value() == 0 ? pin : cursor; }
  // Whether the segments cover `range` without a gap.
  bool Covers(const KeyRange& range) const;
};

struct OwnedChunk {
  CollectionId collection;
  uint64_t epoch = 0;
  KeyRange range;
  CopyId copy;
  Token token;  // the greatest one recorded; it must never decrease, or an old owner could return (trap T06)
  ChunkState state = ChunkState::kOwned;
  ChunkDigest digest;  // updated with each write
  MoveRef move;        // the move that pins, fences, imports or released the chunk; id 0: none
  Position fence;      // position of F; 0 if not fenced
  ChunkDigest fence_digest;
  terrane::v1::Route moved_to;  // in state kReleased, and of a standby: the new owner's route
  std::string collection_name;
  std::string shard_key;         // BSON pattern
  std::optional<SideSum> side;   // during a split
  std::optional<Import> import;  // in the states kImporting and kComplete
  // BSON pattern. Not empty: `move` is a resharding, which ends its attempts itself and never releases the chunk.
  std::string next_shard_key;
  // The rest: as in v1::OwnedChunk.
  Token hidden_token;
  CollectionId replaces;
  std::string old_shard;
  MigrationId leased_by;
  uint64_t complete_time = 0;  // 0: the copy does not keep track of it

  bool IsHidden() const { return hidden_token.value() != 0 && token == hidden_token; }
};

// A resharding fills this shard's chunks of a collection that no proxy knows yet.
struct Filling {
  MigrationId id;
  std::string old_key;                 // BSON pattern
  std::pair<uint64_t, uint64_t> last;  // term and number of the last entry; must grow, or old versions could return
  storage::Digest digest;              // that the stored documents would have under the old key
  std::string collision;               // names two documents with the same new key and _id
  std::map<std::string, terrane::v1::FillSender> senders = {};  // by shard: its last entry with that term and number
  uint64_t rivals = 0;  // documents that must be gone before the switch (shard/state/rivals.h)
};

struct Pin {
  MoveRef move;
  Position position;
};

// The answer of the ownership gate to a request.
struct Verdict {
  enum class Kind {
    kServe,
    // Serve. The request's token is newer than the recorded one; applying a write with that token records it.
    kServeByProof,
    kStaleRoute,  // the proxy must refresh its route; `owner` names the new one, if known
    kFenced,      // the chunk is being switched by `move`; the proxy must hold the request
    kAhead,       // the request knows a newer owner than the shard, which must ask the metadata service
  };
  Kind kind = Kind::kServe;
  std::optional<terrane::v1::Route> owner;  // its `shard` is empty if this shard is the owner
  MoveRef move;
  std::string_view old_shard = {};  // not empty: the chunk serves only under a lease. Valid as long as the Ownership
  bool serves() const { return kind == Kind::kServe || kind == Kind::kServeByProof; }
};

// What a request says about its chunk.
struct RequestRoute {
  CollectionId collection;
  CopyId copy;
  Token token;
  bool frozen = false;  // as in v1::Route
};

enum class Outcome {
  kApplied,
  kAlready,       // the step took effect earlier
  kStaleAttempt,  // the attempt has ended
  kStaleToken,    // the entry has an older token than the recorded one
  kNoSuchChunk,   // there is no record of this copy and range
  kWrongState,    // the step is not allowed in the record's state
  kConflict,      // another move or split is using the chunk
  kNoFence,       // for G: there is no F at the position that it names
  kHole,          // the batch does not begin where the last one ended, so changes are missing (trap T27)
  // The segment reflects less than the pin, so it may lack data (trap T58), or less than the cursor, so a document that
  // was deleted since would return (trap T57).
  kTooOld,
  kIncomplete,      // segments are missing, or a range is only partly copied again (trap T73)
  kDigestMismatch,  // for K: source and target differ
  kNotEmpty,        // the chunk has documents or retry records
  kLocked,          // for F: a prepared transaction has locked a document of the chunk
};
std::string_view OutcomeName(Outcome outcome);

struct EntryResult {
  Outcome outcome = Outcome::kApplied;
  Position position;   // of the entry that took effect
  ChunkDigest digest;  // for F: at the fence; for K: the target's
  std::string why;     // why the entry was refused, for people
  bool ok() const { return outcome == Outcome::kApplied || outcome == Outcome::kAlready; }
};

class Ownership {
 public:
  using Chunks = std::map<std::string, OwnedChunk, std::less<>>;  // by range.min; disjoint
  using Copies = SharedTable<CopyId, Chunks>;

  // ---- gate (ownership_gate.cc) --------------------------------------------------------------------------------

  // Whether a request may read, or write, all keys of `range`, or the single `key`.
  Verdict Check(const RequestRoute& route, const KeyRange& range, bool write) const;
  Verdict CheckKey(const RequestRoute& route, std::string_view key, bool write) const;

  // ---- writes (ownership_gate.cc) ------------------------------------------------------------------------------

  // For the apply thread: whether a write entry may take effect for all these keys. The rules are those of CheckKey,
  // but asked in log order, so that no write passes a fence that was logged before it (trap T01). If the answer is
  // kServeByProof, records the newer token.
  Verdict AdmitWrite(const RequestRoute& route, std::span<const std::string_view> keys);
  // The record that holds `key` in a copy; null if there is none. Valid until the next Apply*, or until this object
  // is copied.
  OwnedChunk* At(CopyId copy, std::string_view key);
  const OwnedChunk* At(CopyId copy, std::string_view key) const;
  // Updates the running digest, and the side sum of a split, after a document or retry record at `key` was replaced.
  void Replace(OwnedChunk* chunk, std::string_view key, const ChunkDigest& removed, const ChunkDigest& added);

  // ---- entries -------------------------------------------------------------------------------------------------

  EntryResult ApplyCreateChunk(const terrane::v1::CreateChunk& entry, Position position);
  // For IngestSegment.restored_after. If it is allowed, the caller adds the files and reports them to Replace().
  EntryResult CheckRestoredSegment(const terrane::v1::IngestSegment& entry) const;
  EntryResult ApplyDropCopy(const terrane::v1::DropCopy& entry, Position position);
  EntryResult ApplyDropEmpty(const terrane::v1::DropEmptyCopy& entry, Position position);
  EntryResult ApplyRecertify(const terrane::v1::Recertify& entry, Position position);
  EntryResult ApplyForgetMoves(const terrane::v1::ForgetMoves& entry, Position position);

  // For the source of a move (ownership_fence.cc).
  EntryResult ApplyPin(const terrane::v1::PinEntry& entry, Position position);
  EntryResult ApplyFence(const terrane::v1::FenceEntry& entry, Position position);
  EntryResult ApplyFenceReads(const terrane::v1::FenceReadsEntry& entry, Position position);
  EntryResult ApplyRelease(const terrane::v1::ReleaseCopy& entry, Position position);
  // For source and target.
  EntryResult ApplyEndAttempt(const terrane::v1::EndAttemptEntry& entry, Position position);

  // For the target (ownership_import.cc). The Check* functions change nothing. The caller uses them if it has work to
  // do between the check and the change.
  EntryResult ApplyPrepare(const terrane::v1::PrepareCopy& entry, Position position);
  EntryResult CheckIngest(const terrane::v1::IngestSegment& entry) const;
  EntryResult ApplyIngest(const terrane::v1::IngestSegment& entry, Position position);
  EntryResult CheckImportBatch(const terrane::v1::ImportBatch& entry) const;
  // Advances the cursor, or the repair of a range. Before this call the applier writes the changes and reports each to
  // Replace().
  void FinishImportBatch(const terrane::v1::ImportBatch& entry);
  EntryResult ApplyBeginRepair(const terrane::v1::BeginRangeRepair& entry, Position position);
  EntryResult ApplyComplete(const terrane::v1::CompleteEntry& entry, Position position);
  // For the leader, before it proposes the entry. Fails if the copy has not applied the K that the commit names.
  EntryResult CheckOwn(const terrane::v1::OwnCopy& entry) const;
  // For the apply thread. The move is committed, so the shard's other replicas have applied K, but this one refused it.
  // K compares the replica's own digest, so this replica's state differs from theirs (trap T33).
  bool MissesComplete(const terrane::v1::OwnCopy& entry) const;
  EntryResult ApplyOwn(const terrane::v1::OwnCopy& entry, Position position);

  // After a disaster (ownership_disasters.cc).
  EntryResult ApplyTakeBack(const terrane::v1::TakeBack& entry, Position position);
  EntryResult ApplyGiveUp(const terrane::v1::GiveUpCopy& entry, Position position);
  EntryResult ApplyBeginEpoch(const terrane::v1::BeginEpoch& entry, Position position);
  EntryResult ApplySettleEpoch(const terrane::v1::SettleEpoch& entry, Position position);
  // Call it after F. If the copy is taken back, it has at least the writes up to that time.
  void NoteCompleteTime(CopyId copy, std::string_view key, uint64_t time);
  // Nullopt: the entry is no step of a metadata service that has been replaced.
  std::optional<EntryResult> RefuseIfOfEarlierEpoch(const terrane::v1::ShardEntry& entry) const;
  // Whether this shard still has the old copy that `move` has left for the new owner's `copy` at this key.
  bool KeepsOldCopy(CopyId copy, std::string_view key, MigrationId move) const;
  uint32_t epoch() const { return epoch_; }

  // For splits (ownership_split.cc).
  EntryResult ApplySplitBegin(const terrane::v1::SplitBegin& entry, Position position);
  EntryResult ApplySplit(const terrane::v1::SplitChunkEntry& entry, Position position);
  EntryResult ApplySplitEnd(const terrane::v1::SplitEnd& entry, Position position);

  // For resharding (ownership_reshard.cc). If FILL is applied, the caller then writes the changes, and reports them to
  // Replace() and in the Filling.
  EntryResult ApplyReshard(const terrane::v1::ReshardEntry& entry, Position position);
  // Null: the collection is not being filled here.
  const Filling* FillingOf(CollectionId collection) const;
  Filling* MutableFilling(CollectionId collection);

  // ---- queries -------------------------------------------------------------------------------------------------

  // The record with exactly this copy and range; null if there is none.
  const OwnedChunk* Find(CopyId copy, const KeyRange& range) const;
  // The record that this move imports or has imported; null if there is none. A standby shares its copy with the
  // chunks that were split from it earlier, and the moves of a merge or batch share theirs.
  const OwnedChunk* FindImport(CopyId copy, MigrationId move) const;
  // All records of a copy, in key order.
  std::vector<const OwnedChunk*> OfCopy(CopyId copy) const;
  // The record with exactly this range, in the state owned or fenced; null if there is none.
  const OwnedChunk* FindOwned(CollectionId collection, const KeyRange& range) const;
  std::vector<const OwnedChunk*> All() const;
  const std::vector<Pin>& pins() const { return pins_; }
  // Entries of the oplog before this position may be removed; nullopt: no move needs any.
  std::optional<Position> LeastPin() const;
  bool IsDead(const MoveRef& move) const;
  // Whether a ForgetMoves entry up to `below` would be accepted and remove something.
  bool MayForgetMoves(MigrationId below) const;
  // Copies, or parts of copies, that were dropped and whose data is still on disk.
  const std::vector<terrane::v1::DropCopy>& dropping() const { return dropping_; }
  // Call this after removing the data. Each replica does that on its own, without a log entry.
  void ForgetDropping(CopyId copy, const KeyRange& range);
  // Adds a dropped copy to dropping() once more, because its retry records have stayed until now.
  void DropRecordsOf(CopyId copy);

  // ---- persistence ---------------------------------------------------------------------------------------------

  // The records on disk that must be written for the changes since the last call.
  struct ChangedRecords {
    bool structure = false;                                // write the OwnershipState
    std::vector<std::pair<CopyId, std::string>> progress;  // write digest, side sum and cursor of (copy, range.min)
    std::vector<std::pair<CopyId, std::string>> gone;      // remove these
  };
  ChangedRecords TakeChanges();

  terrane::v1::OwnershipState Save() const;
  terrane::v1::OwnershipState SaveWithoutChunks() const;
  const Copies& copies() const { return copies_; }
  // kDataLoss: the records contradict each other.
  static absl::StatusOr<Ownership> Load(const terrane::v1::OwnershipState& state);
  // The part of a record that changes with every write; nullopt if there is no such record.
  std::optional<terrane::v1::ChunkProgress> Progress(CopyId copy, const std::string& min) const;
  void SetProgress(CopyId copy, const std::string& min, const terrane::v1::ChunkProgress& progress);

 private:
  // Makes a record of this object changeable. Null stays null.
  OwnedChunk* Mutable(const OwnedChunk* chunk);
  OwnedChunk* FindExact(CopyId copy, const KeyRange& range);
  // Returns one record for exactly `range`. Merges several records into one if they fill the range; they come from a
  // split that the metadata service never recorded. Returns null if they do not fill it, or differ in more than digest
  // and token.
  OwnedChunk* Coalesce(CopyId copy, const KeyRange& range);
  OwnedChunk* MutableImport(CopyId copy, MigrationId move);
  // The record of this move's import, or else another one of the copy, which says why a step is refused.
  const OwnedChunk* ImportOrOther(CopyId copy, MigrationId move) const;
  EntryResult PrepareStandby(const terrane::v1::PrepareCopy& entry, Position position);
  // The records of a collection that are owned or fenced.
  std::vector<OwnedChunk*> Serving(CollectionId collection);
  EntryResult PinCollection(const terrane::v1::ReshardEntry& entry, Position position);
  EntryResult FenceCollection(const terrane::v1::ReshardEntry& entry, Position position);
  EntryResult Fill(const terrane::v1::ReshardEntry& entry, Position position);
  // Opens the fences of this attempt and of earlier ones.
  void OpenCollection(CollectionId collection, const MoveRef& move);
  std::optional<terrane::v1::Route> KnownOwner(CollectionId collection, std::string_view key) const;
  Verdict CheckChunk(const RequestRoute& route, const OwnedChunk& chunk, bool write) const;
  OwnedChunk* Insert(OwnedChunk chunk);
  void Erase(CopyId copy, const std::string& min);
  // Erases the record, and adds its data to dropping().
  void Drop(const OwnedChunk& chunk);
  // Makes the record an owner that takes part in no move.
  void Reopen(OwnedChunk* chunk, Token token);
  void MarkDead(const MoveRef& move);
  // The id of a move below `below` that still uses a chunk or pin here; nullopt if there is none.
  std::optional<MigrationId> OpenMoveBelow(MigrationId below) const;
  void AddPin(const MoveRef& move, Position position);
  void Unpin(MigrationId id);
  void Touch(const OwnedChunk& chunk);  // its progress record must be written

  Copies copies_;
  std::vector<Pin> pins_;
  // The greatest attempt of each move that has ended. Contains no id below dead_below_.
  absl::btree_map<MigrationId, Attempt> dead_;
  MigrationId dead_below_;  // all moves with smaller ids have ended; none of them uses a chunk or a pin here
  std::vector<terrane::v1::DropCopy> dropping_;
  absl::btree_set<CollectionId> created_;  // CreateChunk entries for these collections are late and are ignored
  std::map<CollectionId, Filling> fillings_;
  uint32_t epoch_ = 0;

  bool structure_changed_ = false;
  std::map<std::pair<CopyId, std::string>, bool> progress_changed_;  // true: still there
};

// The status for the sender of an entry or request: OK, or an error with an ErrorDetail.
absl::Status ToStatus(const EntryResult& result, const MoveRef& move);
absl::Status ToStatus(const Verdict& verdict, const std::string& this_shard);

}  // namespace terrane::shard
