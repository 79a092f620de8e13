// A call that is made only once must not fail for a reason that lies in gRPC's way to connect.
#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>

#include "net/rpc/channel.h"
#include "net/rpc/reconnect.h"
#include "net/rpc/server.h"
#include "net/rpc/status.h"
#include "terrane/v1/metadata.stubs.h"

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

namespace terrane::rpc {
namespace {

absl::Status CallOnce(const std::shared_ptr<grpc::Channel>& channel) {
  grpc::ClientContext context;
  v1::WatchEvent routes;
  return FromGrpc(v1::Metadata::NewStub(channel)->GetRoutes(&context, v1::GetRoutesRequest(), &routes));
}

TEST(ConnectTest, KeepsAGoodConnectionWhenErrnoChanges) {
  const auto server = Server::Start({}, {});
  ASSERT_TRUE(server.ok()) << server.status();
  connects_to_spoil = 1;
  const absl::Status status = CallOnce(MakeChannel((*server)->address(), {.own_connection = true}));
  EXPECT_FALSE(NobodyAnswered(status)) << status;
  EXPECT_EQ(connects_to_spoil, 0);
}

TEST(ConnectTest, ReachesAServerThatHasJustReturned) {
  auto server = Server::Start({}, {});
  ASSERT_TRUE(server.ok()) << server.status();
  const std::string address = (*server)->address();
  server->reset();
  const auto channel = MakeChannel(address, {.own_connection = true});
  ASSERT_TRUE(NobodyListens(CallOnce(channel)));
  server = Server::Start({.address = address}, {});
  ASSERT_TRUE(server.ok()) << server.status();
  const absl::Status status = CallOnce(Reconnected(channel));
  EXPECT_FALSE(NobodyAnswered(status)) << status;
}

}  // namespace
}  // namespace terrane::rpc
