// Shows the progress of a long command, and ends it at Ctrl-C.
#pragma once

#include <string>

#include "backup/backup_folder.h"
#include "common/base/progress.h"
#include "tools/cli_command.h"
#include "tools/interrupt.h"
#include "tools/json.h"

namespace terrane::tools {

inline bool IsInterrupted() {
  return Interrupted() != 0;
}

class LongCommand {
 public:
  explicit LongCommand(Cli* cli) : cli_(*cli), progress_(cli->err, cli->err_is_terminal, !cli->json) {}

  const Tell& tell() const { return tell_; }
  client::CallOptions Call() const {
    return {.deadline = cli_.deadline.value_or(std::chrono::minutes(1)), .cancelled = IsInterrupted};
  }
  void Erase() { progress_.Erase(); }
  void Warn(const std::string& text) {
    Erase();
    cli_.err << (cli_.json ? JsonObject().Add("warning", text).Finish() : "warning: " + text) << std::endl;
  }

 protected:
  Cli& cli() const { return cli_; }

 private:
  Cli& cli_;
  const InterruptWatch watch_;
  ProgressLine progress_;
  const Tell tell_ = [this](const std::string& line) {
    progress_.Update(line);
    return IsInterrupted() ? absl::CancelledError("interrupted") : absl::OkStatus();
  };
};

}  // namespace terrane::tools
