#include "common/runtime/process_record.h"

#include <algorithm>
#include <utility>

#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "common/base/strings.h"

namespace terrane {

// Never destroyed, because threads of libraries may log until the process ends.
ProcessRecord& ProcessRecord::OfProcess() {
  static auto* record = new ProcessRecord();
  return *record;
}

void ProcessRecord::SetSettings(std::vector<std::string> settings) {
  const MutexLock lock(mutex_);
  settings_ = std::move(settings);
}

std::vector<std::string> ProcessRecord::Settings() const {
  const MutexLock lock(mutex_);
  return settings_;
}

void ProcessRecord::AddLogLine(std::string_view level, std::string_view line) {
  constexpr size_t kLinesKept = 1000;
  constexpr size_t kBytesOfLine = 1000;
  size_t length = std::min(line.size(), kBytesOfLine);
  // Cuts between the characters of UTF-8.
  while (length > 0 && length < line.size() && (static_cast<unsigned char>(line[length]) & 0xC0U) == 0x80U) --length;
  std::string whole = StrCat("time=", absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", absl::Now(), absl::UTCTimeZone()),
                             " level=", level, " ", line.substr(0, length));
  const MutexLock lock(mutex_);
  if (lines_.size() == kLinesKept) lines_.pop_front();
  lines_.push_back(std::move(whole));
  ++written_;
}

int64_t ProcessRecord::LinesWritten() const {
  const MutexLock lock(mutex_);
  return written_;
}

std::vector<std::string> ProcessRecord::LogLines() const {
  const MutexLock lock(mutex_);
  return {lines_.begin(), lines_.end()};
}

}  // namespace terrane
