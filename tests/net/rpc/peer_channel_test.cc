// Channels to names, with a name server that changes its answers, fails or hangs.
#include "net/rpc/peer_channel.h"

#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <thread>

#include "common/base/mutex.h"
#include "net/rpc/server.h"
#include "net/rpc/unary.h"
#include "support/certificates.h"
#include "support/temp_directory.h"
#include "terrane/v1/metadata.stubs.h"

namespace terrane::rpc {
namespace {

using namespace std::chrono_literals;
using frames::HostAddresses;

class NumberedPeer final : public v1::Metadata::CallbackService {
 public:
  NumberedPeer(uint64_t number, const ServerOptions& options)
      : number_(number), server_(Server::Start(options, {this}).value()) {}
  int port() const { return server_->port(); }
  grpc::ServerUnaryReactor* GetRoutes(grpc::CallbackServerContext* context, const v1::GetRoutesRequest*,
                                      v1::WatchEvent* response) override {
    response->set_revision(number_);
    return RunBlocking(context, nullptr, [](const Call&) { return absl::OkStatus(); });
  }

 private:
  const uint64_t number_;
  const std::unique_ptr<Server> server_;
};

// Each look at it makes all look-ups old.
class LeapingClock final : public Clock {
 public:
  MonotonicTime Now() const override { return Clock::System()->Now() + 10s * looks_++; }
  WallTime Wall() const override { return Clock::System()->Wall(); }

 private:
  mutable std::atomic<int> looks_{0};
};

// Without an answer, questions wait for one.
class NameServer {
 public:
  void Answer(std::optional<absl::StatusOr<HostAddresses::List>> answer) {
    const MutexLock lock(mutex_);
    answer_ = std::move(answer);
    questions_ = 0;
    changed_.notify_all();
  }
  absl::StatusOr<HostAddresses::List> Ask() {
    MutexLock lock(mutex_);
    ++questions_;
    while (!answer_) changed_.wait(lock);
    return *answer_;
  }
  int questions() const { return questions_; }

 private:
  Mutex mutex_;
  ConditionVariable changed_;
  std::optional<absl::StatusOr<HostAddresses::List>> answer_ ABSL_GUARDED_BY(mutex_);
  std::atomic<int> questions_{0};  // since the answer has changed
};

class PeerChannelTest : public ::testing::Test {
 protected:
  static constexpr const char* kHost = "db1.invalid";

  void TearDown() override { names_->Answer(Unavailable("the test is over")); }
  NameServer& names() { return *names_; }
  HostAddresses& hosts() { return hosts_; }

  PeerChannel ChannelTo(const NumberedPeer& peer, HostAddresses::List addresses, const TlsFiles& tls = {}) {
    names_->Answer(std::move(addresses));
    EXPECT_TRUE(hosts_.Await(kHost, Clock::System()->Now() + 1h).ok());
    return {StrCat(kHost, ":", peer.port()), {.tls = tls, .own_connection = true}, &hosts_};
  }
  // 0: no answer.
  static uint64_t Ask(PeerChannel& channel) {
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + 30s);
    v1::WatchEvent event;
    return v1::Metadata::NewStub(channel.Get())->GetRoutes(&context, {}, &event).ok() ? event.revision() : 0;
  }
  static bool SoonAnswers(PeerChannel& channel, uint64_t number) {
    for (const MonotonicTime end = Clock::System()->Now() + 30s; Clock::System()->Now() < end;
         std::this_thread::sleep_for(5ms)) {
      if (Ask(channel) == number) return true;
    }
    return false;
  }

 private:
  // Look-ups may outlive the test.
  static const Clock* ClockOfTests() {
    static const auto* const clock = new LeapingClock();
    return clock;
  }
  const std::shared_ptr<NameServer> names_ = std::make_shared<NameServer>();
  HostAddresses hosts_{[names = names_](const std::string&) { return names->Ask(); }, ClockOfTests()};
};

TEST_F(PeerChannelTest, ConnectsAgainWhileTheNameServerHangsOrFails) {
  std::optional<NumberedPeer> peer(std::in_place, 1, ServerOptions());
  const ServerOptions same_place{.address = StrCat("127.0.0.1:", peer->port())};
  PeerChannel channel = ChannelTo(*peer, {"127.0.0.1"});
  EXPECT_EQ(Ask(channel), 1);
  names().Answer(std::nullopt);
  peer.emplace(2, same_place);
  EXPECT_TRUE(SoonAnswers(channel, 2));
  EXPECT_LE(names().questions(), 1);
  names().Answer(Unavailable("no such name"));
  while (names().questions() < 2) channel.Get();
  peer.emplace(3, same_place);
  EXPECT_TRUE(SoonAnswers(channel, 3));
}

TEST_F(PeerChannelTest, FollowsTheNameAlthoughTheOldAddressAnswers) {
  const NumberedPeer first(1, {});
  const NumberedPeer second(2, {.address = StrCat("127.0.0.2:", first.port())});
  PeerChannel channel = ChannelTo(first, {"127.0.0.1"});
  EXPECT_EQ(Ask(channel), 1);
  names().Answer(HostAddresses::List{"127.0.0.2", "127.0.0.1"});
  while (names().questions() < 2) channel.Get();
  EXPECT_EQ(Ask(channel), 1);
  names().Answer(HostAddresses::List{"127.0.0.2"});
  EXPECT_TRUE(SoonAnswers(channel, 2));
}

TEST_F(PeerChannelTest, TriesAddressesOfBothFamilies) {
  const NumberedPeer peer(1, {});
  PeerChannel channel = ChannelTo(peer, {"::1", "127.0.0.1"});
  EXPECT_EQ(Ask(channel), 1);
}

TEST_F(PeerChannelTest, TlsChecksTheNameAndNotTheAddress) {
  const TempDirectory directory("peer-channel");
  const terrane::testing::Certificates ca(directory / "ca");
  for (const bool has_name : {true, false}) {
    const auto pair =
        ca.Issue(has_name ? "name" : "address", {.names = has_name ? StrCat("DNS:", kHost) : "IP:127.0.0.1"});
    const TlsFiles tls{pair.certificate, pair.key, ca.file()};
    const NumberedPeer peer(1, {.tls = tls});
    PeerChannel channel = ChannelTo(peer, {"127.0.0.1"}, tls);
    EXPECT_EQ(Ask(channel), has_name ? 1 : 0);
  }
}

TEST_F(PeerChannelTest, WaitsForAnUnknownNameOnlyUntilTheDeadline) {
  EXPECT_TRUE(absl::IsUnavailable(hosts().Await(kHost, Clock::System()->Now()).status()));
}

}  // namespace
}  // namespace terrane::rpc
