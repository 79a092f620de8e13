// What a terminal does to processes that were started from it.
#include <gtest/gtest.h>
#include <pty.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <utility>

#include "tools/local_cluster/child_process.h"

namespace terrane::local_cluster {
namespace {

// A starter in the foreground of a terminal of its own, and a process that it has started.
class TerminalTest : public ::testing::Test {
 protected:
  void SetUp() override {
    int report[2];
    ASSERT_EQ(pipe(report), 0);
    starter_ = forkpty(&terminal_, nullptr, nullptr, nullptr);
    ASSERT_GE(starter_, 0);
    if (starter_ == 0) {
      const auto started =
          Spawn({.arguments = {"/bin/sleep", "1000"}, .output = "/dev/null", .working_directory = "/"});
      const ProcessId process = started.value_or(ProcessId{});
      (void)!write(report[1], &process, sizeof process);
      while (true) pause();
    }
    ASSERT_EQ(read(report[0], &started_, sizeof started_), static_cast<ssize_t>(sizeof started_));
    close(report[0]);
    close(report[1]);
    ASSERT_EQ(State(started_), ProcessState::kRunning);
  }
  void TearDown() override {
    Signal(started_, SIGKILL);
    if (terminal_ >= 0) close(terminal_);
  }
  // The signal that ended the starter.
  int AwaitStarter() {
    int status = 0;
    EXPECT_EQ(waitpid(starter_, &status, 0), starter_);
    return WIFSIGNALED(status) ? WTERMSIG(status) : 0;
  }

  int terminal_ = -1;
  pid_t starter_ = 0;
  ProcessId started_;
};

TEST_F(TerminalTest, StartedProcessOutlivesCtrlC) {
  ASSERT_EQ(write(terminal_, "\x03", 1), 1);
  EXPECT_EQ(AwaitStarter(), SIGINT);
  EXPECT_EQ(State(started_), ProcessState::kRunning);
}

TEST_F(TerminalTest, StartedProcessOutlivesTheTerminal) {
  close(std::exchange(terminal_, -1));
  EXPECT_EQ(AwaitStarter(), SIGHUP);
  EXPECT_EQ(State(started_), ProcessState::kRunning);
}

// Linux shares the CPUs between sessions first: servers of one cluster must not be in different ones.
TEST_F(TerminalTest, StartedProcessSharesTheSessionInAGroupOfItsOwn) {
  EXPECT_EQ(getsid(started_.pid), getsid(starter_));
  EXPECT_EQ(getpgid(started_.pid), started_.pid);
  kill(starter_, SIGKILL);
  AwaitStarter();
}

}  // namespace
}  // namespace terrane::local_cluster
