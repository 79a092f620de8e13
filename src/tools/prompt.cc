#include "tools/prompt.h"

#include <fcntl.h>
#include <poll.h>
#include <termios.h>
#include <unistd.h>

#include <csignal>

#include "common/base/escaped_output.h"
#include "tools/interrupt.h"

namespace terrane::tools {
namespace {

std::optional<std::string> ReadAnswer(int terminal, const std::string& question) {
  if (write(terminal, question.data(), question.size()) < 0) return std::nullopt;
  std::string line;
  while (Interrupted() == 0) {
    pollfd input{terminal, POLLIN, 0};
    if (poll(&input, 1, /*timeout=*/100) <= 0) continue;
    char c = 0;
    if (read(terminal, &c, 1) != 1) break;
    if (c == '\n') return line;
    line.push_back(c);
  }
  return std::nullopt;
}

std::optional<std::string> AskAtTerminal(const std::string& question, bool shown) {
  // A job without any terminal stream, such as one of a build system, must not wait for the terminal of its parent.
  if (isatty(STDIN_FILENO) == 0 && isatty(STDERR_FILENO) == 0) return std::nullopt;
  const int terminal = open("/dev/tty", O_RDWR | O_CLOEXEC);
  if (terminal < 0) return std::nullopt;
  std::optional<std::string> answer;
  {
    const InterruptWatch watch;  // so that the terminal is restored after Ctrl-C
    termios before{};
    tcgetattr(terminal, &before);
    termios asking = before;
    if (!shown) asking.c_lflag = (asking.c_lflag & ~static_cast<tcflag_t>(ECHO)) | ECHONL;
    tcsetattr(terminal, TCSANOW, &asking);
    answer = ReadAnswer(terminal, EscapeControls(question));
    tcsetattr(terminal, TCSANOW, &before);
  }
  close(terminal);
  if (Interrupted() != 0) (void)std::raise(Interrupted());
  return answer;
}

}  // namespace

std::optional<std::string> Ask(const std::string& question) {
  return AskAtTerminal(question, /*shown=*/true);
}

std::optional<std::string> AskSecret(const std::string& question) {
  return AskAtTerminal(question, /*shown=*/false);
}

}  // namespace terrane::tools
