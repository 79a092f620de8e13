// Structured logs: one line for each event, with key=value pairs.
//
//   LogInfo("shard", "fence applied", {{"migration", 7}, {"position", position}});
//   time=2026-01-31T12:00:00.123Z level=info pid=17 thread=21 component=shard msg="fence applied" migration=7 ...
//
// Log an event once, where the decision is made, with ids and the reason. All functions are thread-safe. Each line is
// one write, which may block as long as the file system does, so an apply thread must not log for each entry.
#pragma once

#include <concepts>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <variant>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/strong_id.h"

namespace terrane {

enum class LogLevel { kDebug, kInfo, kWarn, kError, kOff };

// "debug", "info", "warn", "error", "off".
absl::StatusOr<LogLevel> ParseLogLevel(std::string_view name);

// A key=value pair. Create it in the call of a log function: it refers to its text and does not copy it.
class LogField {
 public:
  LogField(std::string_view key, std::string_view value) : key_(key), value_(value) {}
  LogField(std::string_view key, const std::string& value) : key_(key), value_(std::string_view(value)) {}
  LogField(std::string_view key, const char* value) : key_(key), value_(std::string_view(value)) {}
  LogField(std::string_view key, bool value) : key_(key), value_(value) {}
  LogField(std::string_view key, double value) : key_(key), value_(value) {}
  template <std::signed_integral T>
  LogField(std::string_view key, T value) : key_(key), value_(static_cast<int64_t>(value)) {}
  template <std::unsigned_integral T>
  requires(!std::same_as<T, bool>) LogField(std::string_view key, T value)
      : key_(key), value_(static_cast<uint64_t>(value)) {}
  template <typename Tag, typename Rep>
  LogField(std::string_view key, StrongId<Tag, Rep> id) : key_(key), value_(static_cast<uint64_t>(id.value())) {}
  // "ok", or the code and the message.
  LogField(std::string_view key, const absl::Status& status);

  // Appends ` key=value`. Quotes the value if it contains anything but letters, digits and -_.:/,@+[]()
  void AppendTo(std::string* line) const;

 private:
  std::string_view key_;
  std::variant<bool, int64_t, uint64_t, double, std::string_view, std::string> value_;
};

using LogFields = std::initializer_list<LogField>;

// Sets level and destination of the log. `file` empty: standard error. Lines are appended to the file; at 64 MiB a new
// one begins, and file.1 to file.3 are kept. Call this once, when the process starts. Until then lines of level info
// and above go to standard error. Returns an error if the file cannot be opened.
absl::Status StartLogging(LogLevel level, const std::string& file);

// Whether a line of this level would be written. Use it to skip fields that are expensive to compute.
bool LogEnabled(LogLevel level);

void Log(LogLevel level, std::string_view component, std::string_view message, LogFields fields = {});

inline void LogDebug(std::string_view component, std::string_view message, LogFields fields = {}) {
  if (LogEnabled(LogLevel::kDebug)) Log(LogLevel::kDebug, component, message, fields);
}
inline void LogInfo(std::string_view component, std::string_view message, LogFields fields = {}) {
  Log(LogLevel::kInfo, component, message, fields);
}
inline void LogWarn(std::string_view component, std::string_view message, LogFields fields = {}) {
  Log(LogLevel::kWarn, component, message, fields);
}
inline void LogError(std::string_view component, std::string_view message, LogFields fields = {}) {
  Log(LogLevel::kError, component, message, fields);
}

// Writes out buffered lines. Errors are always written at once, all other lines within a second.
void FlushLogs();

}  // namespace terrane
