#include "tools/local_cluster/health.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <chrono>

#include "net/rpc/server.h"
#include "net/rpc/status.h"

namespace {

std::atomic<int> connects_to_spoil = 0;

}  // namespace

// Replaces the C library's function in this program. Leaves errno as gRPC finds it when a lock has changed it.
extern "C" int connect(int fd, const sockaddr* addr, socklen_t len) {
  const int result = static_cast<int>(syscall(SYS_connect, fd, addr, len));
  if (result < 0 && errno == EINPROGRESS && connects_to_spoil > 0) {
    --connects_to_spoil;
    errno = EINVAL;
  }
  return result;
}

namespace terrane::local_cluster {
namespace {

TEST(HealthTest, FindsAProcessWhenGrpcMisreadsTheFirstConnect) {
  const auto server = rpc::Server::Start({}, {});
  ASSERT_TRUE(server.ok()) << server.status();
  connects_to_spoil = 1;
  EXPECT_EQ(CheckHealth((*server)->address(), std::chrono::seconds(30)), absl::OkStatus());
  EXPECT_EQ(connects_to_spoil, 0);
}

TEST(HealthTest, GivesUpWhenEachConnectFails) {
  const auto server = rpc::Server::Start({}, {});
  ASSERT_TRUE(server.ok()) << server.status();
  connects_to_spoil = 1000;
  const absl::Status status = CheckHealth((*server)->address(), std::chrono::seconds(30));
  connects_to_spoil = 0;
  EXPECT_TRUE(rpc::NothingWasSent(status)) << status;
}

}  // namespace
}  // namespace terrane::local_cluster
