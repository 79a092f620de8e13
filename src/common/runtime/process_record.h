// The settings of this process and its last log lines, kept in memory for `terrane diagnose`. So they are at hand wherever
// the log goes.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/mutex.h"

namespace terrane {

// Thread-safe.
class ProcessRecord {
 public:
  static ProcessRecord& OfProcess();

  // Each is name=value. No setting holds a secret; those are in files.
  void SetSettings(std::vector<std::string> settings);
  std::vector<std::string> Settings() const;

  // Adds time and level to the line, and keeps its beginning.
  void AddLogLine(std::string_view level, std::string_view line);
  // Oldest first.
  std::vector<std::string> LogLines() const;
  int64_t LinesWritten() const;

 private:
  mutable Mutex mutex_;
  std::vector<std::string> settings_ ABSL_GUARDED_BY(mutex_);
  std::deque<std::string> lines_ ABSL_GUARDED_BY(mutex_);
  int64_t written_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace terrane
