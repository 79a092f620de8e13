// Whether the processes of a cluster allow the end of an upgrade (feature_level.h). Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "common/base/status.h"
#include "common/base/strings.h"

namespace terrane {

struct ProcessLevel {
  std::string name;    // "replica 2 of shard s1 at db2:7001"
  uint32_t level = 0;  // 0: unknown, because the process does not answer
};

inline uint32_t NewestLevel(const std::vector<ProcessLevel>& processes) {
  return processes.empty() ? 0 : std::ranges::max_element(processes, {}, &ProcessLevel::level)->level;
}

// kFailedPrecondition names each process that is too old for `level`. Unless the cluster's level, `present`, has reached
// it, that includes those that do not answer.
inline absl::Status CheckAllKnow(const std::vector<ProcessLevel>& processes, uint32_t level, uint32_t present) {
  std::string reasons;
  for (const ProcessLevel& process : processes) {
    if ((process.level == 0 ? present : process.level) >= level) continue;
    StrAppend(&reasons, reasons.empty() ? "" : "; ", process.name,
              process.level == 0 ? " does not answer"
                                 : StrCat(" runs an older version, which knows feature level ", process.level));
  }
  if (reasons.empty()) return absl::OkStatus();
  return FailedPrecondition("the upgrade to feature level ", level, " cannot be finished: ", reasons);
}

}  // namespace terrane
