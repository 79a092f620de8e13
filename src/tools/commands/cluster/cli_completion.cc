// terrane completion: lets bash complete commands and options with the Tab key.
#include "common/runtime/process.h"
#include "tools/cli_command.h"

namespace terrane::tools {
namespace {

// bash runs this for each Tab, with the words so far. The last word is unfinished.
constexpr char kScript[] = R"(_terrane() {
  mapfile -t COMPREPLY < <(terrane complete -- "${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)
}
complete -o default -F _terrane terrane
)";

struct CompletionOptions {
  std::vector<std::string> words;
};

std::vector<std::string> Complete(const Command& root, const std::vector<std::string>& words) {
  const Command* command = &root;
  for (size_t i = 0; i + 1 < words.size(); ++i) {
    if (const Command* below = command->Find(words[i]); below != nullptr) command = below;
  }
  const std::string begun = words.empty() ? "" : words.back();
  std::vector<std::string> found;
  const auto add = [&](const std::string& name, bool hidden) {
    if (!hidden && name.starts_with(begun)) found.push_back(name);
  };
  if (!begun.starts_with("-")) {
    for (const std::unique_ptr<Command>& below : command->commands()) add(below->name(), below->hidden());
    return found;
  }
  for (const Command* at = command; at != nullptr; at = at->parent()) {
    for (const std::unique_ptr<Argument>& argument : at->arguments()) {
      add(argument->name(), argument->hidden() || !argument->IsOption());
    }
  }
  return found;
}

}  // namespace

void AddCompletionCommands(Command& root, Cli& cli) {
  Command& script = root.AddCommand("completion", "Complete commands in bash: eval \"$(terrane completion)\"").Hidden();
  script.Example("eval \"$(terrane completion)\"");
  script.Run([&cli]() -> absl::StatusOr<int> {
    cli.out << kScript;
    return kExitOk;
  });
  auto options = std::make_shared<CompletionOptions>();
  Command& complete = root.AddCommand("complete", "").Hidden();
  complete.Add("words", &options->words, "");
  complete.Run([&root, &cli, options]() -> absl::StatusOr<int> {
    for (const std::string& name : Complete(root, options->words)) cli.Line(name);
    return kExitOk;
  });
}

}  // namespace terrane::tools
