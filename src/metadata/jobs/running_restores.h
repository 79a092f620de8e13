// The restores that commands run, as jobs. The command does the work. It tells its progress with each renewal of its step, and
// hears the operator's wish in the answer. Only the leader keeps this, in memory, so a new one ends a pause.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "common/base/mutex.h"
#include "terrane/v1/cluster.pb.h"
#include "terrane/v1/jobs.pb.h"

namespace terrane::metadata {

class State;

inline constexpr std::string_view kRestoreJobPrefix = "restore:";

// Thread-safe.
class RunningRestores {
 public:
  v1::RenewStepResponse Hear(const State& state, const v1::RenewStepRequest& request);
  // kNotFound: no such restore runs.
  absl::Status Steer(const State& state, const std::string& id, v1::JobWish wish);
  std::vector<v1::JobInfo> List(const State& state) const;

 private:
  struct Known {
    std::string progress;
    v1::RenewStepResponse wish;
  };
  mutable Mutex mutex_;
  std::map<uint64_t, Known> known_ ABSL_GUARDED_BY(mutex_);  // by the id of the step
};

}  // namespace terrane::metadata
