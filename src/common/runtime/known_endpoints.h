// The addresses of a replicated service, as configured and as learned from it since.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "common/base/mutex.h"

namespace terrane {

// Remembers learned addresses in a file, so that a process finds the service again after all configured nodes were
// replaced. Thread-safe.
class KnownEndpoints {
 public:
  // Reads `file` if it exists. Empty: learned addresses are forgotten at the end of the process.
  KnownEndpoints(std::vector<std::string> configured, std::filesystem::path file);

  // The learned addresses, then the configured ones that are not among them.
  std::vector<std::string> All() const;
  // The learned addresses, or else the configured ones.
  std::vector<std::string> Present() const;
  // The service has named its present addresses. Returns true if they are new. An error of the file is logged.
  bool Learn(std::vector<std::string> endpoints);

 private:
  const std::vector<std::string> configured_;
  const std::filesystem::path file_;
  mutable Mutex mutex_;
  std::vector<std::string> learned_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane
