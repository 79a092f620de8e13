// Refuses commands that only later versions will have. The error says so, so that users do not look for a spelling
// mistake.
#include "common/runtime/version.h"
#include "tools/cli_command.h"

namespace terrane::tools {
namespace {

void Refuse(Command& parent, const std::string& name, const std::string& advice) {
  Command& command = parent.AddCommand(name, "").Hidden().TakeAnything();
  command.Run([&command, advice]() -> absl::StatusOr<int> {
    return InvalidArgument(command.Words(), " is not in this version (", VersionNumber(), ")",
                           advice.empty() ? "" : ". " + advice);
  });
}

}  // namespace

void AddRefusedCommands(Command& root, Cli&) {
  Refuse(root, "top", "terrane status shows the state");
  Command& move = *root.Find("move");
  Refuse(move, "unpause", "Use terrane move resume");
  Refuse(move, "set", "");
}

}  // namespace terrane::tools
