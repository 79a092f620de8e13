// The thread of the state machine. It applies committed entries, many at once, and runs callbacks.
#pragma once

#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "raft/replication/replicated_log.h"
#include "raft/replication/state_machine.h"
#include "raft/types.h"

namespace terrane::replication {

// A proposal that is in this replica's log but not yet applied.
struct PendingProposal {
  Position position;
  Term term;
  std::function<void(ProposeResult)> done;
  ReplicatedLog::Early early;  // its function is null after it was given to EarlyAnswers
  bool told = false;           // it was given to EarlyAnswers, so no client waits for `done`
};

// To apply many entries together costs much less than to apply them one by one. So if no request waits for them, the thread
// lets entries collect for kPause after the last batch.
//
// While it cannot apply, it forgets the entries that it gets, and reads them from the log's files later.
//
// Thread-safe.
class ApplyThread {
 public:
  static constexpr std::chrono::milliseconds kPause{4};
  static constexpr uint64_t kCollectedBytes = 256 << 10;  // the thread does not wait for more than this

  struct Callbacks {
    // Called on the apply thread before each batch and each task.
    std::function<void()> begin;
    // All entries up to `position` are applied and answered. Called on the apply thread.
    std::function<void(Position position)> applied;
    // Returns committed entries from the log's files: `from` and some more, up to `to` at most.
    std::function<absl::StatusOr<std::vector<raft::Entry>>(Position from, Position to)> read;
    // After the next three, entries wait until SetApplied. They are called before the proposals get their answers.
    // The state machine needs a checkpoint before it can apply the entry at `position`.
    std::function<void(Position position, absl::Status why)> needs_checkpoint;
    // Only a newer program can apply the next entry.
    std::function<void(absl::Status why)> needs_newer_program;
    // The state machine has met damage, perhaps in the middle of an entry.
    std::function<void(absl::Status why)> damaged;
    // The state machine has failed otherwise, or the log cannot be read. Nothing more is applied.
    std::function<void(absl::Status)> failed;
  };

  ApplyThread(StateMachine* machine, Position applied, uint64_t max_batch_bytes, Callbacks callbacks);
  ~ApplyThread();

  void Start();
  // Adds entries; they must follow those of the last call. `proposals` belong to positions of these entries, in
  // ascending order. If a proposal has another term than the entry at its position, it was overwritten.
  void PushCommitted(std::vector<raft::Entry> entries, std::vector<PendingProposal> proposals);
  // Adds the entries up to `last`, which follow those of the last call and are in the log's files.
  void PushStored(Position last);
  // Runs `task` on the apply thread, after the entries that were added before and before those that are added later.
  void PushTask(std::function<void()> task);
  // A request waits for entries that are committed, or will be soon: ends the current pause, or the next one.
  void Hurry();
  // Runs `task` on the apply thread as soon as `position` is applied, or applying is held up.
  void WhenApplied(Position position, std::function<void()> task);
  // Handles what was added before this call, and ends. Later tasks, and tasks that still wait for a position, run on
  // the thread that calls Stop. Do not call it from a callback.
  void Stop();
  // After the current batch no entry is applied until SetApplied. Proposals get kUnknown.
  void HoldUp();
  // From now on no entry is applied, but tasks still run. For a log that has failed.
  void StopApplying();

  // Size of the entries in memory that were added but not applied.
  uint64_t queued_bytes() const { return queued_bytes_; }
  // Whether those entries have waited for a while, and need over a second more at the speed of the last batch. A new
  // leader could not serve until then.
  bool IsFarBehind() const;
  Position applied() const { return Position(applied_.load(std::memory_order_acquire)); }
  // The state machine has a state at `position`, and applies the entries after it. Call it from a task only.
  void SetApplied(Position position);

 private:
  struct Item {
    std::vector<raft::Entry> entries;
    std::vector<PendingProposal> proposals;
    std::function<void()> task;      // if set, the item has no entries
    uint64_t bytes = 0;              // size of the entries, as counted in queued_bytes_
    std::optional<Position> stored;  // if set, the item stands for the entries up to here in the log's files
    std::chrono::steady_clock::time_point pushed = std::chrono::steady_clock::now();
  };

  void Run();
  void RunAllWaiting();
  std::vector<Item> TakeLocked();
  void Handle(std::vector<Item> items);
  // Returns the next entries of a stored item, and puts the rest of it back into the queue.
  std::vector<Item> ReadStored(Position last);
  void Apply(std::vector<Item> items);
  // Passes over entries that cannot be applied for now.
  void Skip(std::vector<Item> items);
  static std::vector<CommittedEntry> EntriesOf(const std::vector<Item>& items);
  // Asks for a checkpoint if the state after these items needs no other program.
  void LookAhead(const std::vector<Item>& items);
  void Answer(std::vector<Item>* items, const std::vector<CommittedEntry>& batch, std::vector<ApplyResult>* results);
  void Drop(std::vector<Item> items);
  // Removes entries that are already applied from the front of the items.
  void DropApplied(std::vector<Item>* items);
  void RunDue();

  StateMachine* const machine_;
  const uint64_t max_batch_bytes_;
  const Callbacks callbacks_;

  std::mutex mutex_;
  std::condition_variable wake_;
  std::deque<Item> items_;
  size_t stored_items_ = 0;  // among items_
  bool hurry_ = false;
  bool stop_ = false;
  std::atomic<bool> no_more_{false};
  std::atomic<bool> held_up_{false};  // a checkpoint or a newer program is needed
  bool too_old_ = false;              // used only on the apply thread: a newer program
  Position passed_;                   // the same: entries up to here were applied or skipped
  std::atomic<uint64_t> applied_;
  std::atomic<uint64_t> queued_bytes_{0};
  std::atomic<std::chrono::steady_clock::time_point>
      batch_pushed_{};                                      // of the first entry of the running or last batch
  std::atomic<double> seconds_per_byte_{0};                 // in the last batch
  std::multimap<Position, std::function<void()>> waiting_;  // apply thread only, and Stop after its end
  std::thread thread_;
};

}  // namespace terrane::replication
