#include "server/rotation_signal.h"

#include <signal.h>
#include <unistd.h>

#include "common/runtime/log_control.h"
#include "common/runtime/logging.h"

namespace terrane::server {
namespace {

sigset_t RotationSignals() {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGUSR1);
  return set;
}

}  // namespace

void RotationSignal::Block() {
  const sigset_t set = RotationSignals();
  pthread_sigmask(SIG_BLOCK, &set, nullptr);
}

RotationSignal::RotationSignal()
    : thread_([this] {
        const sigset_t set = RotationSignals();
        for (int number = 0; sigwait(&set, &number) == 0 && !ends_;)
          LogInfo("server", "has rotated the log", {{"status", RotateLog()}});
      }) {}

RotationSignal::~RotationSignal() {
  ends_ = true;
  kill(getpid(), SIGUSR1);
  thread_.join();
}

}  // namespace terrane::server
