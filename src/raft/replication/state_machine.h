// The interface between a replicated log and its state machine: that of a shard, or of the metadata service.
#pragma once

#include <any>
#include <filesystem>
#include <optional>
#include <span>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/ids.h"
#include "common/limits/feature_level.h"

namespace terrane::replication {

// An entry that a majority has synced, this replica included.
struct CommittedEntry {
  Position position;      // one more than that of the entry before
  Term term;              // never less than that of the entry before
  std::string_view data;  // as given to Propose; valid only during Apply; empty if `internal`
  // Raft's own entry: the first one of a term, or a change of members. The state machine only advances its applied
  // position.
  bool internal = false;
};

// The result of an entry. On the replica that has proposed the entry it is passed to `done`; the others drop it.
struct ApplyResult {
  absl::Status status;  // such as a refusal: the entry is in the log but has no effect
  std::any value;       // state machine and proposers agree on its type
};

// Apply returns this if it cannot apply the entry at `position` although other replicas have, because files that the
// entry names are gone. The log then fetches a checkpoint at `position` or later from a peer, installs it and continues
// from there.
absl::Status NeedsCheckpoint(Position position, std::string_view why);
// The position, if `status` was made by NeedsCheckpoint.
std::optional<Position> CheckpointNeeded(const absl::Status& status);

// Apply returns this if it meets an entry that only newer programs know, or that needs other libraries. The log then
// continues without applying anything: the replica stores entries and votes, but passes leadership on, and tells its
// peers why. It resumes after a start with a fitting program, or with a checkpoint (StateMachine::LookAhead).
absl::Status NeedsNewerProgram(std::string_view why);
bool IsNewerProgramNeeded(const absl::Status& status);

// Implemented by the owner of the data. All functions are called on the apply thread, one at a time. Only
// AppliedPosition() is also called once by ReplicatedLog::Open, before that thread starts. They may block; then nothing
// is applied meanwhile, but the log continues. An error ends the process (Options::on_fatal), except for errors of
// TakeCheckpoint.
class StateMachine {
 public:
  virtual ~StateMachine() = default;

  // Position of the last entry whose effect is in the state; 0: none. At start this is what has survived. It must lie
  // within the log, or ReplicatedLog::Open refuses.
  virtual Position AppliedPosition() = 0;

  // Applies the entries in order. They follow AppliedPosition() without a gap. `results` has the size of `batch` and
  // contains OK at first.
  //
  // Must store the effect and the new applied position in one atomic step. It need not sync: after a crash, the entries
  // after the surviving applied position are passed again.
  //
  // Return an error if the disk fails, not if an entry is refused. Four errors do not end the process: NeedsCheckpoint,
  // NeedsNewerProgram, kDataLoss if a peer can send a state, and kCancelled when the process is stopping.
  // After those the state may contain the first entries
  // of `batch`; AppliedPosition() is then called to find out how many.
  virtual absl::Status Apply(std::span<const CommittedEntry> batch, std::span<ApplyResult> results) = 0;

  // After NeedsNewerProgram, gets the entry that was not applied and all later ones, in order. Returns true if this
  // program can use the state after `batch`, because these entries have removed the obstacle. The log then fetches a
  // checkpoint.
  virtual bool LookAhead(std::span<const CommittedEntry> /*batch*/) { return false; }

  // Makes the state durable and returns a position: after a power cut, AppliedPosition() will be at least this. The log
  // before it can then be removed.
  virtual absl::StatusOr<Position> MakeDurable() = 0;
  // The same without waiting for the disk: begins to make the state durable, and returns a position that is durable now.
  // Called now and then when the log has grown.
  virtual absl::StatusOr<Position> MakeDurableSoon() { return MakeDurable(); }

  // Writes a copy of the state, as of AppliedPosition(), into `directory`, which exists and is empty. The copy consists
  // of plain files without subdirectories. Hard links are allowed. The log removes the directory when no peer needs it.
  virtual absl::Status TakeCheckpoint(const std::filesystem::path& directory) = 0;

  // Replaces the whole state by the checkpoint in `directory`. Durable and atomic: after a crash the state is the old
  // or the new one, and this function is called again with the same directory. It may move or link the files.
  virtual absl::Status InstallCheckpoint(const std::filesystem::path& directory) = 0;

  // Deletes the state, to make room for a checkpoint. Nothing is applied until that is installed. A small state may stay.
  virtual absl::Status DropState() { return absl::OkStatus(); }
  // The state was reported as damaged, but no replica has a better one. Entries are applied to it again.
  virtual void TolerateDamage() {}

  // The feature level of the state (common/feature_level.h). Programs with a smaller one cannot read it.
  virtual uint32_t FeatureLevel() { return kFirstFeatureLevel; }

  // This replica leads in `term` and has applied everything that earlier leaders have committed, so it may serve now.
  // Proposals of this term may already be on their way.
  virtual void OnLeaderStart(Term term) { (void)term; }
  // Called after OnLeaderStart, when Leader() reports ready_to_serve. The replica can now announce itself as the
  // leader.
  virtual void OnServing(Term term) { (void)term; }
  // This replica no longer leads in `term`. Called once for each OnLeaderStart, some time after the loss. All proposals
  // of the term were answered before.
  virtual void OnLeaderStop(Term term) { (void)term; }
};

}  // namespace terrane::replication
