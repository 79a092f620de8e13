// What the record of a job says (docs/operations/jobs.md). Pure.
#pragma once

#include <algorithm>
#include <chrono>

#include "terrane/v1/metadata_state.pb.h"

namespace terrane::metadata {

inline constexpr std::chrono::milliseconds kLongestWindow = std::chrono::days(30);

inline bool HasEnded(const v1::Job& job) {
  return job.stage() >= v1::Job::DONE;
}

inline bool IsPaused(const v1::Job& job) {
  return job.paused_since_ms() != 0;
}

// Otherwise the source keeps a share.
inline bool EmptiesSource(const v1::Job& job) {
  return !std::ranges::contains(job.targets(), job.source());
}

}  // namespace terrane::metadata
