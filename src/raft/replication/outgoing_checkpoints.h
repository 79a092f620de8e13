// The checkpoints that this replica sends to its peers: one for each peer, because delivered files are removed.
//
// A checkpoint consists of hard links, so it holds disk space that the state has given up meanwhile. One that a peer has
// begun to store waits long for that peer, also through a restart of this replica.
#pragma once

#include <atomic>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "common/runtime/executor.h"
#include "raft/replication/file_system.h"
#include "raft/replication/identity.h"
#include "raft/replication/replicated_log.h"
#include "raft/replication/transport.h"

namespace terrane::replication {

// Call Take on the apply thread. The other functions are thread-safe, and only Resume and Close wait for the disk.
class OutgoingCheckpoints {
 public:
  struct Options {
    StateMachine* machine = nullptr;
    FileSystem* file_system = nullptr;
    Clock* clock = Clock::System();
    std::filesystem::path directory;  // each checkpoint gets its own directory in it, and a file that describes it
    StartId start;                    // of this process; makes ids unique
    // How long a checkpoint is kept after its last reader: if a part is delivered, and otherwise.
    std::chrono::milliseconds keep_begun{0};
    std::chrono::milliseconds keep{0};
    std::function<absl::Status(const std::filesystem::path&)> check_file;
  };
  explicit OutgoingCheckpoints(Options options) : options_(std::move(options)) {}
  ~OutgoingCheckpoints() { Close(); }
  OutgoingCheckpoints(const OutgoingCheckpoints&) = delete;
  OutgoingCheckpoints& operator=(const OutgoingCheckpoints&) = delete;

  // Takes over the checkpoints of an earlier process, and removes incomplete ones. Call it first.
  void Resume();

  // Returns the peer's checkpoint if it is at `at_least` or later, and has this id or is still whole. Null: there is none.
  std::shared_ptr<const Checkpoint> Lend(ReplicaId peer, Position at_least, const std::string& id);
  // Takes a checkpoint of the state machine's current state for the peer, and lends it. `describe` fills in position, term
  // and configuration.
  absl::StatusOr<std::shared_ptr<const Checkpoint>> Take(ReplicaId peer,
                                                         const std::function<absl::Status(Checkpoint*)>& describe);

  // Gives up the checkpoints that no peer has read for a while, and damaged ones. Returns that damage.
  absl::Status Expire();
  // Gives up all. Their files are removed when their streams have ended.
  void GiveUpAll();
  // Lends no more. Begun ones stay on the disk; the others are removed.
  void Close();

 private:
  // The last reference removes the files.
  struct Kept {
    Kept(FileSystem* disk, Checkpoint taken, MonotonicTime now)
        : file_system(disk), checkpoint(std::move(taken)), used(now) {}
    ~Kept();
    Kept(const Kept&) = delete;
    Kept& operator=(const Kept&) = delete;
    bool IsBegun() const { return checkpoint.use->freed > 0 && !checkpoint.use->ended; }

    FileSystem* const file_system;
    const Checkpoint checkpoint;
    MonotonicTime used;  // when a reader was last seen
    std::atomic<bool> stays{false};
  };
  absl::Status Load(const std::filesystem::path& directory);
  void GiveUpLocked(std::shared_ptr<Kept> kept) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const Options options_;
  uint64_t taken_ = 0;
  Mutex mutex_;
  std::map<ReplicaId, std::shared_ptr<Kept>> kept_ ABSL_GUARDED_BY(mutex_);
  std::unique_ptr<Executor> cleaner_ ABSL_GUARDED_BY(mutex_);  // removing may take long; null until it is needed
  bool closed_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace terrane::replication
