// terrane serve: replaces this program by terrane-node, which takes all arguments.
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "tools/cli_command.h"

namespace terrane::tools {
namespace {

struct ServeOptions {
  std::string dir, listen, join, shard, replace, config;
  bool background = false;
};

// terrane-node lies beside this program.
absl::StatusOr<int> Serve(Cli& cli, const ServeOptions&) {
  std::error_code error;
  const std::filesystem::path program =
      std::filesystem::read_symlink("/proc/self/exe", error).parent_path() / "terrane-node";
  std::vector<std::string> words(cli.words.begin() + 1, cli.words.end());
  words.erase(std::find(words.begin(), words.end(), "serve"));
  std::vector<char*> arguments = {cli.words.front().data()};
  for (std::string& word : words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  execv(program.c_str(), arguments.data());
  return NotFound("cannot start ", program.native(), ": ", strerror(errno), ". It belongs to the servers of Terrane");
}

}  // namespace

void AddServeCommand(Command& root, Cli& cli) {
  // terrane-node reads the options. These are for the help text and the completion of shells.
  auto options = std::make_shared<ServeOptions>();
  Command& command =
      AddCommand(root, cli, "serve", "Run a database on this machine, or add this machine to one", options, Serve)
          .TakeAnything();
  command.ListedAs(kNodesListing);
  command.Example("terrane serve --dir /var/lib/terrane");
  command.Example("terrane serve --dir /var/lib/terrane --listen db2:7420 --join db1:7420");
  command.Add("--dir", &options->dir, "Directory for the data");
  command.Add("--listen", &options->listen, "Where to listen (default 127.0.0.1:7420)");
  command.Add("--join", &options->join, "Address of any node of the cluster, or a list of all nodes");
  command.Add("--shard", &options->shard, "The shard of which to hold a replica");
  command.Add("--replace", &options->replace, "A node that is gone for good, whose place this one takes");
  command.Add("--background", &options->background, "Return when the node serves");
  command.Add("--config", &options->config, "File with these and all other settings, which terrane-node --help lists");
}

}  // namespace terrane::tools
