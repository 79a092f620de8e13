#include "common/runtime/logging.h"

#include <spdlog/pattern_formatter.h>
#include <spdlog/sinks/base_sink.h>
#include <spdlog/sinks/rotating_file_sink.h>
#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>

#include <memory>
#include <mutex>

#include "absl/strings/str_format.h"
#include "common/base/status.h"
#include "common/base/utf8.h"
#include "common/runtime/log_control.h"
#include "common/runtime/log_writer.h"
#include "common/runtime/process_record.h"

namespace terrane {
namespace {

constexpr size_t kFileBytes = 64 << 20;
constexpr size_t kOldFiles = 3;

OwnLogWriter* own_log_writer = nullptr;

spdlog::level::level_enum ToSpdlog(LogLevel level) {
  switch (level) {
    case LogLevel::kDebug:
      return spdlog::level::debug;
    case LogLevel::kInfo:
      return spdlog::level::info;
    case LogLevel::kWarn:
      return spdlog::level::warn;
    case LogLevel::kError:
      return spdlog::level::err;
    case LogLevel::kOff:
      return spdlog::level::off;
  }
  return spdlog::level::off;
}

std::shared_ptr<spdlog::logger> MakeLogger(spdlog::sink_ptr sink, LogLevel level) {
  auto logger = std::make_shared<spdlog::logger>("terrane", std::move(sink));
  logger->set_formatter(std::make_unique<spdlog::pattern_formatter>(
      "time=%Y-%m-%dT%H:%M:%S.%eZ level=%l pid=%P thread=%t %v", spdlog::pattern_time_type::utc));
  logger->set_level(ToSpdlog(level));
  logger->flush_on(spdlog::level::info);  // the last lines of a killed process say what it was doing
  return logger;
}

// Never destroyed, because threads of libraries may log until the process ends.
std::shared_ptr<spdlog::logger>& Logger() {
  static auto* logger = new std::shared_ptr<spdlog::logger>(
      MakeLogger(std::make_shared<spdlog::sinks::stderr_sink_mt>(), LogLevel::kInfo));
  return *logger;
}

// The spdlog of Debian 12 rotates on request only when it opens a file.
class LogFileSink final : public spdlog::sinks::base_sink<std::mutex> {
 public:
  explicit LogFileSink(std::string path) : path_(std::move(path)) { Open(/*rotates=*/false); }

  // If it throws, lines still go to the old file.
  void Open(bool rotates) {
    const std::lock_guard lock(mutex_);
    file_ = std::make_unique<spdlog::sinks::rotating_file_sink_st>(path_, kFileBytes, kOldFiles, rotates);
    file_->set_formatter(formatter_->clone());
  }

 private:
  void sink_it_(const spdlog::details::log_msg& message) override { file_->log(message); }
  void flush_() override { file_->flush(); }
  void set_formatter_(std::unique_ptr<spdlog::formatter> formatter) override {
    file_->set_formatter(formatter->clone());
    formatter_ = std::move(formatter);
  }

  const std::string path_;
  std::unique_ptr<spdlog::sinks::rotating_file_sink_st> file_;
};

bool Plain(char c) {
  return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
         std::string_view("-_.:/,@+[]()").find(c) != std::string_view::npos;
}

void AppendText(std::string_view text, std::string* line) {
  bool plain = !text.empty();
  for (char c : text) plain = plain && Plain(c);
  if (plain) {
    line->append(text);
    return;
  }
  const size_t begin = line->size();
  line->push_back('"');
  for (char c : text) {
    if (c == '"' || c == '\\') {
      line->push_back('\\');
      line->push_back(c);
    } else if (c == '\n') {
      line->append("\\n");
    } else if (static_cast<unsigned char>(c) < 0x20 || c == 0x7f) {
      line->append(absl::StrFormat("\\x%02x", static_cast<unsigned char>(c)));
    } else {
      line->push_back(c);
    }
  }
  line->push_back('"');
  if (!IsUtf8(text)) line->replace(begin, std::string::npos, EscapeBrokenUtf8(line->substr(begin)));
}

struct Appender {
  std::string* line;
  void operator()(bool value) const { line->append(value ? "true" : "false"); }
  void operator()(int64_t value) const { StrAppend(line, value); }
  void operator()(uint64_t value) const { StrAppend(line, value); }
  void operator()(double value) const { StrAppend(line, value); }
  void operator()(std::string_view value) const { AppendText(value, line); }
  void operator()(const std::string& value) const { AppendText(value, line); }
};

}  // namespace

absl::StatusOr<LogLevel> ParseLogLevel(std::string_view name) {
  if (name == "debug") return LogLevel::kDebug;
  if (name == "info") return LogLevel::kInfo;
  if (name == "warn") return LogLevel::kWarn;
  if (name == "error") return LogLevel::kError;
  if (name == "off") return LogLevel::kOff;
  return InvalidArgument("no log level ", name, ". Levels: debug, info, warn, error, off");
}

LogField::LogField(std::string_view key, const absl::Status& status)
    : key_(key),
      value_(status.ok() ? std::string("ok") : status.ToString(absl::StatusToStringMode::kWithNoExtraData)) {}

void LogField::AppendTo(std::string* line) const {
  line->push_back(' ');
  line->append(key_);
  line->push_back('=');
  std::visit(Appender{line}, value_);
}

absl::Status StartLogging(LogLevel level, const std::string& file) {
  try {  // spdlog throws if the file cannot be opened
    spdlog::sink_ptr sink;
    if (file.empty()) {
      sink = std::make_shared<spdlog::sinks::stderr_sink_mt>();
    } else {
      sink = std::make_shared<LogFileSink>(file);
    }
    Logger() = MakeLogger(std::move(sink), level);
    spdlog::set_default_logger(Logger());
    spdlog::flush_every(std::chrono::seconds(1));
  } catch (const spdlog::spdlog_ex& error) {
    return MakeStatus(absl::StatusCode::kUnknown, "log file ", file, ": ", error.what());
  }
  return absl::OkStatus();
}

void SetDebugLogging(bool on) {
  static const spdlog::level::level_enum usual = std::max(Logger()->level(), spdlog::level::info);
  Logger()->set_level(on ? spdlog::level::debug : usual);
}

absl::Status RotateLog() {
  if (own_log_writer != nullptr) return own_log_writer->Rotate();
  try {
    if (auto* const file = dynamic_cast<LogFileSink*>(Logger()->sinks().front().get())) file->Open(/*rotates=*/true);
  } catch (const spdlog::spdlog_ex& error) {
    return MakeStatus(absl::StatusCode::kUnknown, "cannot rotate the log: ", error.what());
  }
  return absl::OkStatus();
}

void SetLogWriter(OwnLogWriter* writer) {
  own_log_writer = writer;
}

OwnLogWriter* LogWriterOfProcess() {
  return own_log_writer;
}

bool LogEnabled(LogLevel level) {
  return Logger()->should_log(ToSpdlog(level));
}

void Log(LogLevel level, std::string_view component, std::string_view message, LogFields fields) {
  if (!LogEnabled(level)) return;
  std::string line = "component=";
  AppendText(component, &line);
  line.append(" msg=");
  AppendText(message, &line);
  for (const LogField& field : fields) field.AppendTo(&line);
  if (level >= LogLevel::kInfo) {
    const spdlog::string_view_t name = spdlog::level::to_string_view(ToSpdlog(level));
    ProcessRecord::OfProcess().AddLogLine({name.data(), name.size()}, line);
  }
  if (own_log_writer != nullptr) return own_log_writer->Write(level, component, message, fields);
  Logger()->log(ToSpdlog(level), spdlog::string_view_t(line.data(), line.size()));
}

void FlushLogs() {
  Logger()->flush();
}

}  // namespace terrane
