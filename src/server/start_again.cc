#include "server/start_again.h"

#include <unistd.h>

#include <cstdlib>
#include <fstream>
#include <string>
#include <vector>

#include "common/runtime/logging.h"
#include "common/runtime/process.h"

namespace terrane::server {

void StartAgain() {
  std::ifstream file("/proc/self/cmdline", std::ios::binary);
  std::vector<std::string> arguments;
  for (std::string argument; std::getline(file, argument, '\0');) arguments.push_back(std::move(argument));
  std::vector<char*> pointers;
  pointers.reserve(arguments.size() + 1);
  for (std::string& argument : arguments) pointers.push_back(argument.data());
  pointers.push_back(nullptr);
  LogWarn("server", "starts again");
  FlushLogs();
  execv("/proc/self/exe", pointers.data());
  LogError("server", "cannot start again");
  FlushLogs();
  std::_Exit(kExitFatal);
}

}  // namespace terrane::server
