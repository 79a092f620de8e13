#include "server/protobuf_log.h"

#include <google/protobuf/stubs/logging.h>

#include <string>
#include <utility>

#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "common/runtime/logging.h"

namespace terrane::server {
namespace {

constexpr std::chrono::seconds kBetweenLines(10);

void Pass(google::protobuf::LogLevel level, const char*, int, const std::string& text) {
  static struct {
    Mutex mutex;
    MonotonicTime next ABSL_GUARDED_BY(mutex){0};
    int64_t left_out ABSL_GUARDED_BY(mutex) = 0;
  } lines;
  int64_t others = 0;
  if (level != google::protobuf::LOGLEVEL_FATAL) {
    MutexLock lock(lines.mutex);
    const MonotonicTime now = Clock::System()->Now();
    if (now < lines.next) {
      ++lines.left_out;
      return;
    }
    lines.next = now + kBetweenLines;
    others = std::exchange(lines.left_out, 0);
  }
  LogWarn("protobuf", "a message is damaged", {{"text", text}, {"left_out", others}});
  if (level == google::protobuf::LOGLEVEL_FATAL) FlushLogs();  // protobuf ends the process now
}

}  // namespace

void LogForProtobuf() {
  google::protobuf::SetLogHandler(Pass);
}

}  // namespace terrane::server
