#include "net/rpc/hybrid_time.h"

#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include "common/runtime/executor.h"
#include "net/frames/blocking_client.h"
#include "net/frames/loop.h"
#include "net/frames/methods.h"
#include "net/rpc/channel.h"
#include "net/rpc/server.h"
#include "net/rpc/stream.h"
#include "net/rpc/unary.h"
#include "terrane/v1/documents.stubs.h"
#include "terrane/v1/metadata.stubs.h"

namespace terrane::rpc {
namespace {

class OneAnswer final : public v1::Metadata::CallbackService {
 public:
  explicit OneAnswer(HybridClock* clock) : clock_(clock) {}
  grpc::ServerUnaryReactor* GetRoutes(grpc::CallbackServerContext* context, const v1::GetRoutesRequest*,
                                      v1::WatchEvent*) override {
    return RunUnary(context, nullptr, [this](const Call&, const Done& done) {
      written = clock_->Next();
      done(answer);
    });
  }
  uint64_t written = 0;  // the time of the last "write"
  absl::Status answer;

 private:
  HybridClock* const clock_;
};

uint64_t In(std::chrono::milliseconds time) {
  return static_cast<uint64_t>((Clock::System()->Wall() + time).count()) << 16;
}

class HybridTimeTest : public ::testing::Test {
 protected:
  HybridTimeTest() {
    auto server = Server::Start({.hybrid_clock = &of_server_}, {&service_});
    EXPECT_TRUE(server.ok()) << server.status();
    server_ = *std::move(server);
  }
  grpc::Status Call() {
    grpc::ClientContext context;
    v1::WatchEvent event;
    const auto channel = MakeChannel(server_->address(), {.hybrid_clock = &of_client_});
    return v1::Metadata::NewStub(channel)->GetRoutes(&context, {}, &event);
  }

  HybridClock of_server_{Clock::System()};
  HybridClock of_client_{Clock::System()};
  OneAnswer service_{&of_server_};
  std::unique_ptr<Server> server_;
};

TEST_F(HybridTimeTest, RequestsAndAnswersCarryTheGreatestTime) {
  const uint64_t seen = In(std::chrono::milliseconds(300));
  of_client_.ObserveOwn(seen);
  ASSERT_TRUE(Call().ok());
  EXPECT_GT(service_.written, seen) << "a write gets a later time than what its client has seen";
  EXPECT_EQ(of_client_.Latest(), service_.written);
}

TEST_F(HybridTimeTest, ErrorsCarryTheTimeToo) {
  service_.answer = absl::NotFoundError("nothing");
  EXPECT_EQ(Call().error_code(), grpc::StatusCode::NOT_FOUND);
  EXPECT_EQ(of_client_.Latest(), service_.written);
}

// Otherwise one wrong clock would set all others.
TEST_F(HybridTimeTest, ATimeThatIsFarAheadIsIgnored) {
  of_client_.ObserveOwn(In(std::chrono::hours(1)));
  ASSERT_TRUE(Call().ok());
  EXPECT_LT(service_.written, In(std::chrono::minutes(1)));
}

// Serves a method of applications, in frames and by gRPC.
class TimeOfClientTest : public ::testing::TestWithParam<bool>, public v1::Documents::CallbackService {
 protected:
  TimeOfClientTest() {
    methods_.Add<v1::FindOneRequest, v1::FindOneResponse>(
        [this](const Call&, const v1::FindOneRequest*, v1::FindOneResponse*, const Done& done) { Write(done); });
    server_ = Server::Start({.hybrid_clock = &of_server_, .methods = &methods_, .loops = &loops_}, {this}).value();
  }
  ~TimeOfClientTest() override {
    server_.reset();
    loops_.Stop();
  }
  grpc::ServerUnaryReactor* FindOne(grpc::CallbackServerContext* context, const v1::FindOneRequest*,
                                    v1::FindOneResponse*) override {
    return RunUnary(context, nullptr, [this](const Call&, const Done& done) { Write(done); });
  }
  void Write(const Done& done) {
    ahead_ = of_server_.Ahead(of_server_.Next());
    done(absl::OkStatus());
  }
  // Returns the time of the write.
  uint64_t CallAfter(uint64_t seen) {
    HybridClock of_client(Clock::System());
    of_client.ObserveOwn(seen);
    v1::FindOneResponse response;
    if (GetParam()) {
      frames::BlockingClient client({.address = server_->address(), .hybrid_clock = &of_client});
      const auto answer = client.Call(frames::kMethodOf<v1::FindOneRequest>, v1::FindOneRequest(), &response,
                                      {Clock::System()->Now() + std::chrono::seconds(20)});
      EXPECT_TRUE(answer && answer->status.ok());
    } else {
      grpc::ClientContext context;
      const auto channel = MakeChannel(server_->address(), {.hybrid_clock = &of_client});
      EXPECT_TRUE(v1::Documents::NewStub(channel)->FindOne(&context, {}, &response).ok());
    }
    return of_server_.Latest();
  }

  HybridClock of_server_{Clock::System()};
  std::atomic<std::chrono::milliseconds> ahead_{};
  frames::Loops loops_{"test", 1};
  frames::Methods methods_;
  std::unique_ptr<Server> server_;
};

TEST_P(TimeOfClientTest, ARequestWaitsUntilItsTimeCanDoNoHarm) {
  for (const int ms : {100, 490, 900}) {
    const uint64_t seen = In(std::chrono::milliseconds(ms));
    EXPECT_GT(CallAfter(seen), seen);
    EXPECT_LE(ahead_.load(), HybridClock::kClientAhead);
  }
  EXPECT_LT(CallAfter(In(std::chrono::hours(1))), In(std::chrono::minutes(1)));
}

INSTANTIATE_TEST_SUITE_P(InFrames, TimeOfClientTest, ::testing::Bool());

}  // namespace
}  // namespace terrane::rpc
