#include "server/mongod/json_log.h"

#include <syslog.h>

#include <cerrno>
#include <cstdio>
#include <filesystem>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "common/base/mutex.h"
#include "common/base/status.h"
#include "common/runtime/log_writer.h"
#include "document/builder.h"
#include "document/extended_json.h"

namespace terrane::server::mongod {
namespace {

std::string JsonText(std::string_view text) {
  return document::ToRelaxedJson(document::Value::String(text).view());
}

std::string JsonField(const LogField& field) {
  std::string pair;
  field.AppendTo(&pair);
  const size_t equals = pair.find('=');
  std::string value = pair.substr(equals + 1);
  if (value.starts_with('"')) absl::CUnescape(value.substr(1, value.size() - 2), &value);
  int64_t number = 0;
  const bool is_number = absl::SimpleAtoi(value, &number) && StrCat(number) == value;
  return StrCat(JsonText(pair.substr(1, equals - 1)), ":", is_number ? value : JsonText(value));
}

std::string JsonLine(LogLevel level, std::string_view component, std::string_view message, LogFields fields) {
  constexpr const char* kSeverities[] = {"D1", "I", "W", "E", "F"};
  const bool is_ready = message == kReadyMessage;
  const int id = is_ready ? 23016 : (message == kPrimaryMessage ? 21331 : 0);
  std::string attributes;
  for (const LogField& field : fields) StrAppend(&attributes, attributes.empty() ? "" : ",", JsonField(field));
  return StrCat(R"({"t":{"$date":")", absl::FormatTime("%Y-%m-%dT%H:%M:%E3S%Ez", absl::Now(), absl::UTCTimeZone()),
                R"("},"s":")", kSeverities[static_cast<int>(level)], R"(","c":)",
                JsonText(absl::AsciiStrToUpper(ToAbsl(component))), R"(,"id":)", id, R"(,"ctx":")",
                is_ready ? "listener" : "terrane", R"(","msg":)", JsonText(message), R"(,"attr":{)", attributes, "}}");
}

// Like mongod, it never deletes a file.
class JsonLog final : public OwnLogWriter {
 public:
  explicit JsonLog(LogPlace place) : place_(std::move(place)) {}

  void Write(LogLevel level, std::string_view component, std::string_view message, LogFields fields) override {
    constexpr int kPriorities[] = {LOG_DEBUG, LOG_INFO, LOG_WARNING, LOG_ERR, LOG_CRIT};
    Put(kPriorities[static_cast<int>(level)], JsonLine(level, component, message, fields));
  }
  void WriteLine(std::string_view line) override { Put(LOG_INFO, std::string(line)); }

  absl::Status Rotate() override { return Open(/*renames=*/!place_.reopens); }

  absl::Status Open(bool renames) {
    const std::string& path = place_.path;
    if (place_.syslog || path.empty() || path == "/dev/stdout") return absl::OkStatus();
    const MutexLock lock(mutex_);
    // A device, such as /dev/null, keeps its name.
    if (std::error_code error; renames && is_regular_file(std::filesystem::symlink_status(path, error))) {
      const std::string kept = path + absl::FormatTime(".%Y-%m-%dT%H-%M-%E6S", absl::Now(), absl::UTCTimeZone());
      if (std::rename(path.c_str(), kept.c_str()) != 0) return absl::ErrnoToStatus(errno, "cannot rename " + path);
    }
    std::FILE* const opened = std::fopen(path.c_str(), "ae");
    if (opened == nullptr) return absl::ErrnoToStatus(errno, "--logpath " + path);
    if (stream_ != stdout) std::fclose(stream_);
    stream_ = opened;
    return absl::OkStatus();
  }

 private:
  void Put(int priority, const std::string& line) {
    if (place_.syslog) return syslog(priority, "%s", line.c_str());
    const MutexLock lock(mutex_);
    std::fprintf(stream_, "%s\n", line.c_str());
    std::fflush(stream_);
  }

  const LogPlace place_;
  Mutex mutex_;
  std::FILE* stream_ ABSL_GUARDED_BY(mutex_) = stdout;
};

}  // namespace

absl::Status UseJsonLog(const LogPlace& place) {
  auto* const writer = new JsonLog(place);  // threads of libraries may log until the process ends
  SetLogWriter(writer);
  return writer->Open(/*renames=*/!place.appends);
}

}  // namespace terrane::server::mongod
