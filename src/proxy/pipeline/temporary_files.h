// The files in which pipelines keep what does not fit into memory. They have no names, so nothing is left after a crash.
#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <utility>

#include "common/runtime/budget.h"
#include "document/pipeline/spill.h"

namespace terrane::proxy {

// Thread-safe. Must outlive its files.
class TemporaryFiles final : public query::SpillSpace {
 public:
  // All files together have at most `max_bytes`. They also leave room on the disk for a shard that shares it.
  TemporaryFiles(std::filesystem::path directory, int64_t max_bytes)
      : directory_(std::move(directory)), budget_(max_bytes) {}

  absl::StatusOr<std::unique_ptr<query::SpillFile>> NewFile() override;

 private:
  const std::filesystem::path directory_;
  Budget budget_;
};

}  // namespace terrane::proxy
