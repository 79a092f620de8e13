// While a script copies the files of this process, it leaves out the writes that can wait: probes of the disk, and notes
// of progress. tar fails if a file changes while it reads it.
#pragma once

#include <atomic>

namespace terrane {

inline std::atomic<bool>& FilesAreAtRest() {
  static std::atomic<bool> at_rest{false};
  return at_rest;
}

}  // namespace terrane
