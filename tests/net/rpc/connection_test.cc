// Connections over bad networks, and those that are idle.
#include <arpa/inet.h>
#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "net/rpc/leader_client.h"
#include "net/rpc/server.h"
#include "support/fault_proxy.h"
#include "terrane/v1/metadata.stubs.h"

namespace terrane::rpc {
namespace {

using namespace std::chrono_literals;
using terrane::testing::FaultProxy;

class Routes : public v1::Metadata::Service {
 public:
  grpc::Status GetRoutes(grpc::ServerContext*, const v1::GetRoutesRequest*, v1::WatchEvent* response) override {
    response->set_revision(7);
    return grpc::Status::OK;
  }
};

class ConnectionTest : public ::testing::Test {
 protected:
  static absl::Status Ask(const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context) {
    v1::WatchEvent response;
    return FromGrpc(v1::Metadata::NewStub(channel)->GetRoutes(context, v1::GetRoutesRequest(), &response));
  }
  static absl::Status Ask(const std::string& endpoint) {
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + 10s);
    return Ask(MakeChannel(endpoint), &context);
  }
  // An endpoint that leads to the server from another continent.
  std::string FarAway() {
    const FaultProxy::LinkId link = proxy_->AddLink(server_->address()).value();
    proxy_->SetFaults(link, {.there = {.delay = 200ms}, .back = {.delay = 200ms}});
    return proxy_->Endpoint(link);
  }

  Routes routes_;
  std::unique_ptr<Server> server_ = *Server::Start({}, {&routes_});
  std::unique_ptr<FaultProxy> proxy_ = FaultProxy::Start().value();
};

TEST_F(ConnectionTest, ConnectsToAFarMachine) {
  const absl::Status status = Ask(FarAway());
  EXPECT_TRUE(status.ok()) << status;
}

TEST_F(ConnectionTest, FindsALeaderThatIsFarAway) {
  ChannelPool pool;
  LeaderClient client(&pool, {"127.0.0.1:1", FarAway()});
  const absl::Status status =
      client.Call(Clock::System()->Now() + 20s, [](const auto& channel, grpc::ClientContext* context) {
        v1::WatchEvent response;
        return v1::Metadata::NewStub(channel)->GetRoutes(context, v1::GetRoutesRequest(), &response);
      });
  EXPECT_TRUE(status.ok()) << status;
}

TEST_F(ConnectionTest, AsksTheNextEndpointWhenTheFirstIsSilent) {
  const FaultProxy::LinkId silent = proxy_->AddLink(server_->address()).value();
  proxy_->SetFaults(silent, {.half_open = true});
  ChannelPool pool;
  LeaderClient client(&pool, {proxy_->Endpoint(silent), server_->address()});
  int attempts = 0;
  // One that must not be sent twice: it was not sent to the first.
  const absl::Status status = client.Call(
      Clock::System()->Now() + 10s,
      [&](const auto& channel, grpc::ClientContext* context) {
        ++attempts;
        v1::WatchEvent response;
        return v1::Metadata::NewStub(channel)->GetRoutes(context, v1::GetRoutesRequest(), &response);
      },
      10s, /*repeatable=*/false);
  EXPECT_TRUE(status.ok()) << status;
  EXPECT_EQ(attempts, 1);
}

TEST_F(ConnectionTest, IgnoresTheWebProxyOfTheEnvironment) {
  for (const char* name : {"http_proxy", "https_proxy", "grpc_proxy"}) setenv(name, "http://127.0.0.1:9", 1);
  const absl::Status status = Ask(server_->address());
  for (const char* name : {"http_proxy", "https_proxy", "grpc_proxy"}) unsetenv(name);
  EXPECT_TRUE(status.ok()) << status;
}

// A program that does nothing between two calls reads its connection late or not at all.
TEST_F(ConnectionTest, LeavesIdleClientsAlone) {
  const int client = socket(AF_INET, SOCK_STREAM, 0);
  sockaddr_in address = {};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<uint16_t>(server_->port()));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  ASSERT_EQ(connect(client, reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
  // The preface of HTTP/2, empty settings, and the receipt for those of the server.
  constexpr std::string_view kHello("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0\0\0\0\4\1\0\0\0\0", 24 + 9 + 9);
  ASSERT_EQ(write(client, kHello.data(), kHello.size()), static_cast<ssize_t>(kHello.size()));
  const auto types = [&](std::chrono::milliseconds silence) {
    std::vector<int> types;  // of the frames that come until there is silence
    std::string received;
    for (pollfd wait = {client, POLLIN, 0}; poll(&wait, 1, static_cast<int>(silence.count())) == 1;) {
      char bytes[4096];
      const ssize_t n = read(client, bytes, sizeof bytes);
      if (n <= 0) {
        types.push_back(-1);
        return types;
      }
      received.append(bytes, static_cast<size_t>(n));
    }
    for (size_t at = 0; at + 9 <= received.size();) {
      const auto byte = [&](size_t i) { return static_cast<unsigned char>(received[at + i]); };
      types.push_back(byte(3));
      at += 9 + (byte(0) << 16) + (byte(1) << 8) + byte(2);
    }
    return types;
  };
  constexpr int kPing = 6;
  const std::vector<int> seen = types(7s);
  EXPECT_FALSE(seen.empty());
  for (const int type : seen) EXPECT_TRUE(type != kPing && type != -1) << type;
  close(client);
}

}  // namespace
}  // namespace terrane::rpc
