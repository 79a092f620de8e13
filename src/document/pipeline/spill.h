// Temporary files for stages that have more data than they may keep in memory. The caller of a run provides them.
#pragma once

#include <memory>

#include "absl/status/statusor.h"
#include "common/base/sorted_runs.h"

namespace terrane::query {

using terrane::SpillFile;

// Thread-safe. Must outlive its files.
class SpillSpace {
 public:
  virtual ~SpillSpace() = default;
  virtual absl::StatusOr<std::unique_ptr<SpillFile>> NewFile() = 0;
};

}  // namespace terrane::query
