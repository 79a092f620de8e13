// Builds the indexes of the copies on this shard, as their leader.
//
// Adds the entries of the existing documents range by range, each with a small entry of the log (indexes.h). So a build
// resumes after a crash or a failover, and writes wait for a few milliseconds at most. Between two ranges it pauses for as
// long as the last one took.
#pragma once

#include <chrono>
#include <condition_variable>
#include <memory>
#include <mutex>

#include "absl/status/statusor.h"
#include "shard/core.h"
#include "shard/jobs/index_steps.h"
#include "shard/periodic.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// Thread-safe. Works on a thread of its own.
class IndexBuilder {
 public:
  explicit IndexBuilder(const Core* core, IndexStepOptions options = {});
  ~IndexBuilder();
  void Stop();

  // Gives the copy these indexes, unless it knows them, and says how far they are. Waits for a log entry.
  absl::StatusOr<terrane::v1::IndexesStatus> Set(const terrane::v1::SetIndexes& entry);

 private:
  void Run();
  // Does the next step for one copy. Returns false if there is nothing to do, or it did not work.
  bool Step(CopyId copy, const IndexesOfCopy& indexes);
  bool Stopping() const;
  // Returns false if the builder is stopping.
  bool Pause(std::chrono::nanoseconds time);

  const Core& core_;
  const IndexStepOptions options_;
  mutable std::mutex mutex_;
  std::condition_variable stop_;
  bool stopping_ = false;
  std::unique_ptr<Periodic> loop_;
};

}  // namespace terrane::shard
