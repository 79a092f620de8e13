#include "net/rpc/hybrid_time.h"

#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include "common/runtime/executor.h"
#include "net/rpc/channel.h"
#include "net/rpc/server.h"
#include "net/rpc/stream.h"
#include "net/rpc/unary.h"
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

}  // namespace
}  // namespace terrane::rpc
