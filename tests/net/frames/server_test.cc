#include "net/frames/server.h"

#include <netinet/in.h>
#include <poll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <ctime>
#include <future>
#include <vector>

#include "common/runtime/process.h"
#include "net/frames/clients.h"
#include "net/frames/errors.h"
#include "net/frames/frame.h"
#include "server_fixture.h"
#include "support/certificates.h"
#include "support/temp_directory.h"

namespace terrane::frames {
namespace {

using testing::Await;
using namespace std::chrono_literals;

TEST_F(FramesServerTest, AnswersRequestsOfAnySize) {
  Start();
  BlockingClient client({.address = address_});
  for (const size_t size : {0, 1, 1000, 65'536, 3'000'000, 40'000'000}) {
    const auto found = Find(&client, "c", std::string(size, 'x'));
    ASSERT_TRUE(found.ok()) << found.status();
    EXPECT_EQ(found->size(), size);
  }
  EXPECT_EQ(Find(&client, "fail", "nothing").status(), absl::NotFoundError("here: nothing"));
}

TEST_F(FramesServerTest, ServesManyClientsAtOnce) {
  Start();
  BlockingClient client({.address = address_});
  std::vector<std::thread> threads;
  threads.reserve(8);
  std::atomic<int> right = 0;
  for (int t = 0; t < 8; ++t) {
    threads.emplace_back([&, t] {
      for (int i = 0; i < 200; ++i) {
        const std::string text = StrCat(t, "-", i, std::string(static_cast<size_t>(i) * 997, 'x'));
        right += Find(&client, "c", text).value_or("") == text ? 1 : 0;
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(right, 8 * 200);
}

TEST_F(FramesServerTest, TellsTheHandlerThatNobodyWaits) {
  Start();
  BlockingClient client({.address = address_});
  EXPECT_EQ(Find(&client, "hold", "x", 50ms).status(), NoAnswer());
  EXPECT_TRUE(Await([&] { return HeldCallIsCancelled(); }));
  Release();
  std::atomic<bool> cancelled = false;
  std::thread cancels([&] {
    EXPECT_TRUE(Await([&] { return Holds(); }));
    cancelled = true;
  });
  EXPECT_TRUE(absl::IsCancelled(Find(&client, "hold", "x", 10s, [&] { return cancelled.load(); }).status()));
  cancels.join();
  EXPECT_TRUE(Await([&] { return HeldCallIsCancelled(); }));
  Release();
}

TEST_F(FramesServerTest, LetsRunningRequestsEndWhenItStops) {
  Start();
  BlockingClient client({.address = address_});
  auto running = std::async(std::launch::async, [&] { return Find(&client, "hold", "x"); });
  ASSERT_TRUE(Await([&] { return Holds(); }));
  std::thread stops([&] { server_->Shutdown(Clock::System()->Now() + 10s); });
  // The port is free, and requests on old connections are refused.
  EXPECT_TRUE(Await([&] { return !Find(&client, "c", "x").ok(); }));
  Release();
  stops.join();
  EXPECT_EQ(running.get().value_or(""), "x");
}

TEST_F(FramesServerTest, CancelsRequestsThatDoNotEndInTime) {
  Start();
  BlockingClient client({.address = address_});
  auto running = std::async(std::launch::async, [&] { return Find(&client, "hold", "x"); });
  ASSERT_TRUE(Await([&] { return Holds(); }));
  std::thread stops([&] { server_->Shutdown(Clock::System()->Now() + 10ms); });
  EXPECT_TRUE(Await([&] { return HeldCallIsCancelled(); }));
  Release();
  stops.join();
  EXPECT_TRUE(running.get().ok());
}

TEST_F(FramesServerTest, AClientFindsARestartedServer) {
  Start();
  BlockingClient client({.address = address_});
  ASSERT_TRUE(Find(&client, "c", "x").ok());
  server_.reset();
  EXPECT_FALSE(Find(&client, "c", "x").ok());
  Start(nullptr, address_);
  EXPECT_TRUE(Await([&] { return Find(&client, "c", "x").ok(); }));
}

int ConnectTo(const std::string& address) {
  const int fd = socket(AF_INET, SOCK_STREAM, 0);
  sockaddr_in to{};
  to.sin_family = AF_INET;
  to.sin_port = htons(static_cast<uint16_t>(std::stoi(address.substr(address.find(':') + 1))));
  to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  EXPECT_EQ(connect(fd, reinterpret_cast<const sockaddr*>(&to), sizeof to), 0);
  return fd;
}

TEST_F(FramesServerTest, PassesOtherProtocolsOn) {
  Start();
  for (const std::string_view first : {"PRI * HTTP/2.0", "\x16\x03\x01", "X"}) {
    passed_on_ = 0;
    const int fd = ConnectTo(address_);
    EXPECT_GT(send(fd, first.data(), first.size(), 0), 0);
    EXPECT_TRUE(Await([&] { return passed_on_ != 0; })) << first;
    EXPECT_TRUE(passed_on_sends_at_once_) << "the kernel would hold small answers back";
    close(fd);
  }
}

TEST_F(FramesServerTest, IdleAndHalfConnectionsDisturbNobody) {
  Start();
  std::vector<int> idle;
  idle.reserve(200);
  for (int i = 0; i < 200; ++i) idle.push_back(ConnectTo(address_));
  std::string half(kPreamble);
  half.resize(half.size() + kHeaderBytes, '\0');
  PutHeader({.method = 32, .call = 1, .bytes = 1000}, half.data() + kPreamble.size());
  ASSERT_GT(send(idle[0], half.data(), half.size(), 0), 0);
  ASSERT_GT(send(idle[1], kPreamble.data(), 3, 0), 0);
  BlockingClient client({.address = address_});
  EXPECT_TRUE(Find(&client, "c", "x").ok());
  for (const int fd : idle) close(fd);
  EXPECT_TRUE(Find(&client, "c", "x").ok());
}

TEST_F(FramesServerTest, AcceptsAgainWhenTheProcessHasDescriptorsAgain) {
  Start();
  // UBSan opens a pipe when it first checks a type, so it has to meet the server's types now.
  BlockingClient first({.address = address_});
  ASSERT_TRUE(Await([&] { return Find(&first, "c", "x").ok(); }));
  rlimit usual{};
  ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &usual), 0);
  const rlimit few{100, usual.rlim_max};
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &few), 0);
  // Clients and server share the process, so the last clients wait for descriptors of the server.
  std::vector<int> sockets;
  for (int fd = 0; (fd = socket(AF_INET, SOCK_STREAM, 0)) >= 0;) sockets.push_back(fd);
  ASSERT_GT(sockets.size(), 10u);
  close(sockets.back());
  sockets.back() = ConnectTo(address_);
  const std::clock_t before = std::clock();
  std::this_thread::sleep_for(300ms);  // measures a server that can do nothing
  EXPECT_LT(std::clock() - before, CLOCKS_PER_SEC / 10) << "it must not spin";
  for (const int fd : sockets) close(fd);
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &usual), 0);
  BlockingClient client({.address = address_});
  EXPECT_TRUE(Await([&] { return Find(&client, "c", "x").ok(); }));
}

TEST_F(FramesServerTest, EncryptsIfItHasACertificate) {
  const TempDirectory directory("frames-tls");
  const testing::Certificates ca(directory / "ca");
  const auto read = [](const std::string& path) { return ReadWholeFile(path).value(); };
  const auto server = ca.Issue("server");
  const auto own = ca.Issue("client");
  Start(Tls::ForServer({read(server.certificate), read(server.key), read(ca.file())}, Tls::Peers::kMustHaveCertificate)
            .value());
  BlockingClient client({.address = address_,
                         .host = "localhost",
                         .tls = Tls::ForClient({read(own.certificate), read(own.key), read(ca.file())}).value()});
  for (const size_t size : {1, 100'000, 5'000'000}) {
    const auto found = Find(&client, "c", std::string(size, 'x'));
    ASSERT_TRUE(found.ok()) << found.status();
    EXPECT_EQ(found->size(), size);
  }
  BlockingClient plain({.address = address_});
  EXPECT_FALSE(Find(&plain, "c", "x").ok());
  BlockingClient stranger(
      {.address = address_, .host = "localhost", .tls = Tls::ForClient({"", "", read(ca.file())}).value()});
  EXPECT_FALSE(Find(&stranger, "c", "x").ok());
  BlockingClient careful({.address = address_,
                          .host = "other.example",
                          .tls = Tls::ForClient({read(own.certificate), read(own.key), read(ca.file())}).value()});
  EXPECT_FALSE(Find(&careful, "c", "x").ok());
}

// The asynchronous client, on a loop.
class ClientsTest : public FramesServerTest {
 protected:
  // Sends a request as soon as there is a connection. The answer's status comes later.
  std::future<absl::Status> Call(const std::string& collection, std::chrono::milliseconds limit = 10s,
                                 CallHandle* handle = nullptr) {
    auto promise = std::make_shared<std::promise<absl::Status>>();
    EXPECT_TRUE(Await([&] {
      std::promise<bool> sent;
      loops_[0].Post([&, promise] {
        const auto connection = clients_.Find(address_);
        if (connection != nullptr) {
          v1::FindOneRequest request;
          request.set_collection(collection);
          const CallHandle call{connection, connection->NewCall()};
          if (handle != nullptr) *handle = call;
          connection->Call(call.call, kMethodOf<v1::FindOneRequest>, request, Clock::System()->Now() + limit,
                           [promise](absl::Status status, const Reply&) { promise->set_value(std::move(status)); });
        }
        sent.set_value(connection != nullptr);
      });
      return sent.get_future().get();
    }));
    return promise->get_future();
  }
  void TearDown() override { clients_.Stop(); }

  bool inside_ = false;
  Clients clients_{{.loops = &loops_, .inside = [this](std::string_view) { return inside_ ? &methods_ : nullptr; }}};
};

TEST_F(ClientsTest, EndEachCallOnce) {
  Start();
  EXPECT_TRUE(Call("c").get().ok());
  EXPECT_EQ(Call("hold", 50ms).get(), NoAnswer());
  EXPECT_TRUE(Await([&] { return HeldCallIsCancelled(); }));
  Release();
  CallHandle handle;
  auto cancelled = Call("hold", 10s, &handle);
  ASSERT_TRUE(Await([&] { return Holds(); }));
  handle.Cancel();
  EXPECT_TRUE(absl::IsCancelled(cancelled.get()));
  Release();
  handle = {};
  auto lost = Call("hold");
  ASSERT_TRUE(Await([&] { return Holds(); }));
  clients_.Stop();
  EXPECT_EQ(lost.get(), Broken());
  Release();
}

TEST_F(ClientsTest, SayHowCallsTravel) {
  using Way = Travel::Way;
  const auto travel = [this] { return clients_.Travels(Clock::System()->Now() + 10s)[address_]; };
  Start();
  EXPECT_EQ(travel().way, Way::kUnused);
  EXPECT_TRUE(Call("c").get().ok());
  EXPECT_EQ(travel().way, Way::kFrames);
  server_.reset();
  EXPECT_TRUE(Await([&] { return travel().way == Way::kNoConnection; }));
  EXPECT_NE(travel().why.find("has ended"), std::string::npos) << travel().why;
  const auto says = [&](std::string_view why) {
    return Await([&] {
      loops_[0].Post([&, address = address_] { clients_.Find(address); });
      return travel().why.find(why) != std::string::npos;
    });
  };
  EXPECT_TRUE(says("Connection refused")) << travel().why;
  // A server that closes the connection after the preamble is one of gRPC.
  const auto old = Listen("127.0.0.1:0");
  address_ = StrCat("127.0.0.1:", old->port);
  std::thread closes([fd = old->sockets.front()] {
    pollfd ready{fd, POLLIN, 0};
    poll(&ready, 1, 10'000);
    close(accept(fd, nullptr, nullptr));
    close(fd);
  });
  EXPECT_TRUE(says("does not know frames")) << travel().why;
  closes.join();
}

// Roles of one process call each other without a socket.
TEST_F(ClientsTest, CallTheirOwnProcessDirectly) {
  address_ = "this process";
  inside_ = true;
  EXPECT_TRUE(Call("c").get().ok());
  EXPECT_EQ(Call("fail").get().code(), absl::StatusCode::kNotFound);
  EXPECT_EQ(Call("hold", 50ms).get(), NoAnswer());
  EXPECT_TRUE(HeldCallIsCancelled());
  Release();  // the handler may end later than its caller
  auto lost = Call("hold");
  clients_.Stop();
  EXPECT_EQ(lost.get(), Broken());
  Release();
}

TEST_F(ClientsTest, DoNotKnowThreadsThatAreNoLoops) {
  Start();
  EXPECT_EQ(clients_.Find(address_), nullptr);
}

}  // namespace
}  // namespace terrane::frames
