// The audit log of a proxy: one line of JSON for each event (docs/operations/security.md). It never contains a password.
#pragma once

#include <google/protobuf/message.h>

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "cluster/access/command_effect.h"
#include "cluster/access/line_budget.h"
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
//
// Each user has a budget for commands that change nothing. While it is spent, the line of a command waits for the result,
// and both are left out unless the command can have changed something.
class AuditLog {
 public:
  static constexpr int kIdleCommandsAtOnce = 40;  // then one in each second
  static constexpr int kLoginsAtOnce = 100;       // of a user from one host; then ten in each second

  // A command between Began and Ended.
  struct Command {
    Effect effect = Effect::kEachTime;  // correct it if the command's run tells more
    bool is_partly_done = false;        // set it if the command has changed something before its error
    std::string user, client, name;
    uint64_t request = 0;
    size_t fingerprint = 0;    // of user, name and arguments
    document::Builder line;    // the first one
    bool is_announced = true;  // false: that line waits
  };

  // The file is created with the first line. Empty: nothing is recorded.
  explicit AuditLog(std::filesystem::path file, const Clock* clock = Clock::System())
      : file_(std::move(file)), clock_(*clock) {}
  // kInvalidArgument: the file could not be written.
  absl::Status Check() const;
  // For after another program has moved the file away.
  void Reopen() {
    const MutexLock lock(mutex_);
    logger_.reset();
  }

  Command Began(const Actor& actor, std::string_view name, const google::protobuf::Message& request, Effect effect);
  // `arguments` is BSON without secrets.
  Command Began(const Actor& actor, std::string_view name, std::string_view arguments, Effect effect);
  void Ended(Command command, const absl::Status& result);
  void LoggedIn(const Actor& actor, std::string_view mechanism);
  // `place` is a collection, a database, or empty for the cluster.
  void Accessed(const Actor& actor, std::string_view command, std::string_view place);
  // A login, or a command. Only the first lines of each second are written; the next one says how many are missing.
  void Refused(const Actor& actor, std::string_view command, const absl::Status& why);

 private:
  Command Begin(const Actor& actor, std::string_view name, std::string_view given, document::Builder line,
                Effect effect);
  // Whether the command can have changed something that the log does not show yet.
  bool IsNews(const Command& command, const absl::Status& result) ABSL_EXCLUSIVE_LOCKS_REQUIRED(budget_mutex_);
  void Write(const document::Builder& event);

  const std::filesystem::path file_;
  const Clock& clock_;
  LineLimit refusals_;
  Mutex budget_mutex_;
  LineBudget idle_commands_ ABSL_GUARDED_BY(budget_mutex_){kIdleCommandsAtOnce, std::chrono::seconds(1)};
  LineBudget logins_ ABSL_GUARDED_BY(budget_mutex_){kLoginsAtOnce, std::chrono::milliseconds(100)};
  size_t last_change_ ABSL_GUARDED_BY(budget_mutex_) = 0;  // a hash of that command and its result
  MonotonicTime last_change_at_ ABSL_GUARDED_BY(budget_mutex_){0};
  Mutex mutex_;
  std::shared_ptr<spdlog::logger> logger_ ABSL_GUARDED_BY(mutex_);  // null: the file is not open
  absl::Status failure_ ABSL_GUARDED_BY(mutex_);                    // of the last write
};

}  // namespace terrane::access
