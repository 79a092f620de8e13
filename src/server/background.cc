#include "server/background.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdlib>
#include <iostream>

#include "common/runtime/logging.h"
#include "common/runtime/process.h"

namespace terrane::server {
namespace {

int ready_pipe = -1;  // open until the server is ready; the process that has started us waits for its end

// Returns the exit code of this process.
int AwaitStart(pid_t server, int ready) {
  char byte = 0;
  ssize_t got = 0;
  while ((got = read(ready, &byte, 1)) < 0 && errno == EINTR) continue;
  if (got == 1) return kExitOk;
  int state = 0;
  while (waitpid(server, &state, 0) < 0 && errno == EINTR) continue;
  return WIFEXITED(state) ? WEXITSTATUS(state) : 128 + WTERMSIG(state);
}

}  // namespace

void ContinueInBackground() {
  int ends[2];
  if (pipe2(ends, O_CLOEXEC) != 0) return;  // the server then runs in the foreground
  const pid_t server = fork();
  if (server < 0) return;
  if (server > 0) {
    close(ends[1]);
    std::_Exit(AwaitStart(server, ends[0]));
  }
  close(ends[0]);
  ready_pipe = ends[1];
  setsid();
}

void LeaveTerminal() {
  if (ready_pipe < 0) return;
  std::cout << std::flush;
  const int nothing = open("/dev/null", O_RDWR | O_CLOEXEC);
  for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) dup2(nothing, stream);
  close(nothing);
  if (write(ready_pipe, "r", 1) != 1) LogWarn("server", "the process that has started this one is gone");
  close(ready_pipe);
  ready_pipe = -1;
}

}  // namespace terrane::server
