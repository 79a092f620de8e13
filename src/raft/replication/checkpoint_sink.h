// Turns the chunks of a checkpoint into files again.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "common/base/mutex.h"
#include "raft/replication/checkpoint_stream.h"

namespace terrane::replication {

// Receives the chunks of one stream after another, in order. Use it from one thread at a time.
//
// Each complete file is compared with its checksum and synced. If it does not match, only this file is thrown away, and
// the next stream begins with it. After the third mismatch the whole checkpoint is given up. A stream with another
// checkpoint than the last one throws away everything. Old programs send no ids: their broken streams cannot continue,
// and their data is checked at the end.
//
// A file beside the directory notes the complete files, so that a later process can continue.
class CheckpointSink {
 public:
  // `directory` is created if necessary, and emptied when a checkpoint begins. `check_space` gets the number of bytes
  // that will come, and can refuse the checkpoint with kResourceExhausted; may be null.
  CheckpointSink(FileSystem* file_system, std::filesystem::path directory,
                 std::function<absl::Status(uint64_t)> check_space = nullptr)
      : file_system_(file_system), directory_(std::move(directory)), check_space_(std::move(check_space)) {}

  // Takes over what an earlier process has received, if all of it is there.
  void Resume();
  // Where the next stream must begin.
  CheckpointPlace Place() const;
  // Call it before each stream. Stores the progress.
  absl::Status BeginStream(ReplicaId from = ReplicaId());
  // The checkpoint cannot be continued. Its files stay until the next one begins.
  void GiveUp() { checkpoint_.id.clear(); }
  // Removes everything.
  absl::Status Discard();
  // kDataLoss: the received data is wrong; Place() says what to ask for now. Other errors concern this replica's disk.
  absl::Status Take(const v1::CheckpointChunk& chunk);
  // Call it after the last chunk. Returns the checkpoint if it is complete, checked and synced, otherwise kUnavailable.
  absl::StatusOr<Checkpoint> Finish();

  bool ended() const { return ended_; }
  // Position of the current checkpoint; 0 before its first chunk.
  Position position() const { return checkpoint_.point.position; }

  struct Progress {
    // Of the last checkpoint that was announced, even if there was no room for it:
    ReplicaId from;
    LogPoint point;
    std::string configuration;
    uint64_t bytes = 0;
    uint64_t present = 0;   // of those bytes
    uint64_t received = 0;  // over all streams and checkpoints of this process
  };
  // Thread-safe.
  Progress progress() const;

 private:
  absl::Status BeginCheckpoint(const v1::CheckpointHeader& header);
  absl::Status BeginFile(const v1::CheckpointFile& file);
  absl::Status TakeData(std::string_view data);
  absl::Status EndFileIfWhole();
  absl::Status End(const v1::CheckpointEnd& end);
  std::filesystem::path ProgressFile() const;
  absl::Status StoreProgress();
  absl::Status LoadProgress();

  FileSystem* const file_system_;
  const std::filesystem::path directory_;
  const std::function<absl::Status(uint64_t)> check_space_;
  Checkpoint checkpoint_;   // id "": there is none, or it cannot be continued
  bool in_stream_ = false;  // the header of this stream has arrived
  bool ended_ = false;
  uint64_t files_ = 0;         // complete, checked and synced
  uint32_t crc_ = 0;           // of all data, for senders without ids
  ReplicaId asked_;            // for this stream
  std::string last_whole_;     // the last of files_
  uint64_t whole_bytes_ = 0;   // of files_
  uint64_t stored_files_ = 0;  // so many of them are in the progress file
  mutable Mutex mutex_;
  Progress progress_ ABSL_GUARDED_BY(mutex_);

  // The current file, or the last one.
  v1::CheckpointFile file_;  // without a name: there is none yet
  std::unique_ptr<File> out_;
  FileSum sum_;
  uint64_t written_ = 0;
  bool whole_ = false;                     // counted in files_
  std::map<std::string, int> mismatches_;  // by name
};

}  // namespace terrane::replication
