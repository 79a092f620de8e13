// The thread that reads old entries from the log's files for peers that lag behind. In between it checks those files.
#pragma once

#include <chrono>
#include <deque>
#include <functional>
#include <thread>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "raft/core.h"
#include "raft/replication/log_file.h"

namespace terrane::replication {

// Returns the entries from `from` on that are in one segment, up to `to` at most. Blocks. Errors as LogFile::Read.
absl::StatusOr<std::vector<raft::Entry>> ReadEntries(const LogFile& file, Position from, Position to);

// Thread-safe.
class LogLoader {
 public:
  // Both are called on the loader's thread.
  struct Callbacks {
    // Answers a Load with the rest of a segment, which may be more than it has asked for. No entries: it has failed.
    std::function<void(const raft::Load& load, std::vector<raft::Entry> entries)> loaded;
    std::function<void(const LogPlace& place, const absl::Status& why)> damaged;
  };
  // `check_pause` lies between the checks of two segments. `file` must outlive this object.
  LogLoader(const LogFile* file, std::chrono::milliseconds check_pause, Callbacks callbacks)
      : file_(*file), check_pause_(check_pause), callbacks_(std::move(callbacks)) {}
  ~LogLoader() { Stop(); }
  LogLoader(const LogLoader&) = delete;
  LogLoader& operator=(const LogLoader&) = delete;

  void Start();
  void Push(const raft::Load& load);
  // Waits for the current read, and drops the other loads. May be called twice, but not from a callback.
  void Stop();

 private:
  void Run();
  void Load(const raft::Load& load);
  // Returns false at the end of a round.
  bool CheckNextSegment();

  const LogFile& file_;
  const std::chrono::milliseconds check_pause_;
  const Callbacks callbacks_;
  uint64_t checked_ = 0;  // the last segment in this round; loader's thread only
  Mutex mutex_;
  ConditionVariable wake_;
  std::deque<raft::Load> loads_ ABSL_GUARDED_BY(mutex_);
  bool stop_ ABSL_GUARDED_BY(mutex_) = false;
  std::thread thread_;
};

}  // namespace terrane::replication
