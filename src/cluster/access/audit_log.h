// The audit log of a proxy: one line of JSON for each event (docs/operations/security.md). It never contains a password.
#pragma once

#include <google/protobuf/message.h>

#include <cstdint>
#include <filesystem>
#include <memory>
#include <string_view>

#include "absl/status/status.h"
#include "common/base/mutex.h"
#include "common/runtime/line_limit.h"
#include "document/builder.h"

namespace spdlog {
class logger;
}

namespace terrane::access {

struct Actor {
  std::string_view user;
  std::string_view client;  // host:port
  uint64_t request = 0;     // 0: the request has no id
};

// Thread-safe. Each line is in the file when its function returns, but not synced. If the file cannot be written, the
// line goes to the log of the process, and the command runs all the same.
class AuditLog {
 public:
  // The file is created with the first line. Empty: nothing is recorded.
  explicit AuditLog(std::filesystem::path file) : file_(std::move(file)) {}
  // kInvalidArgument: the file could not be written.
  absl::Status Check() const;
  // For after another program has moved the file away.
  void Reopen() {
    const MutexLock lock(mutex_);
    logger_.reset();
  }

  void Began(const Actor& actor, std::string_view command, const google::protobuf::Message& request);
  void Ended(const Actor& actor, std::string_view command, const absl::Status& result);
  void LoggedIn(const Actor& actor, std::string_view mechanism);
  // `place` is a collection, a database, or empty for the cluster.
  void Accessed(const Actor& actor, std::string_view command, std::string_view place);
  // A login, or a command. Only the first lines of each second are written; the next one says how many are missing.
  void Refused(const Actor& actor, std::string_view command, const absl::Status& why);

 private:
  void Write(const document::Builder& event);

  const std::filesystem::path file_;
  LineLimit refusals_;
  Mutex mutex_;
  std::shared_ptr<spdlog::logger> logger_ ABSL_GUARDED_BY(mutex_);  // null: the file is not open
  absl::Status failure_ ABSL_GUARDED_BY(mutex_);                    // of the last write
};

}  // namespace terrane::access
