#include "child.h"

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <csignal>

#include "common/base/status.h"

namespace terrane::bench {

absl::StatusOr<std::unique_ptr<Child>> Child::Start(const std::vector<std::string>& arguments) {
  std::vector<char*> argv = {const_cast<char*>("/proc/self/exe")};
  for (const std::string& argument : arguments) argv.push_back(const_cast<char*>(argument.c_str()));
  argv.push_back(nullptr);
  std::array<int, 2> to_child{};
  std::array<int, 2> from_child{};
  if (pipe2(to_child.data(), O_CLOEXEC) != 0 || pipe2(from_child.data(), O_CLOEXEC) != 0) return Internal("no pipe");
  const pid_t pid = fork();
  if (pid < 0) return Internal("fork failed");
  if (pid == 0) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    dup2(to_child[0], STDIN_FILENO);
    dup2(from_child[1], STDOUT_FILENO);
    execv(argv[0], argv.data());
    _exit(127);
  }
  close(to_child[0]);
  close(from_child[1]);
  std::unique_ptr<Child> child(new Child(pid, to_child[1]));
  char c = 0;
  while (read(from_child[0], &c, 1) == 1 && c != '\n') child->line_.push_back(c);
  close(from_child[0]);
  if (child->line_.empty()) return Internal("the process ", arguments.at(0), " did not start");
  return child;
}

Child::~Child() {
  close(input_);
  waitpid(pid_, nullptr, 0);
}

}  // namespace terrane::bench
