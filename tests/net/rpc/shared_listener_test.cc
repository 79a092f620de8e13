// Roles come and go behind one server.
#include "net/rpc/shared_listener.h"

#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <future>

#include "net/frames/sockets.h"
#include "net/rpc/channel.h"
#include "net/rpc/stream.h"
#include "terrane/v1/metadata.stubs.h"
#include "terrane/v1/shard.stubs.h"

namespace terrane::rpc {
namespace {

using namespace std::chrono_literals;

// Answers with its number. Its streams end only when they are cancelled.
class NumberedRole final : public v1::Metadata::CallbackService {
 public:
  NumberedRole(SharedListener* listener, uint64_t number, const std::string& shard) : number_(number) {
    methods_.Add<v1::ShardGetRequest, v1::ShardGetResponse>(
        [this](const Call&, const v1::ShardGetRequest*, v1::ShardGetResponse*, Done done) { held_ = std::move(done); });
    server_ =
        Server::Start({.methods = &methods_, .listener = listener, .shard = [shard] { return shard; }}, {this}).value();
  }
  Server& server() { return *server_; }
  void AnswerFrame() { held_(absl::OkStatus()); }

  grpc::ServerUnaryReactor* GetRoutes(grpc::CallbackServerContext* context, const v1::GetRoutesRequest*,
                                      v1::WatchEvent* response) override {
    response->set_revision(number_);
    return RunBlocking(context, nullptr, [](const Call&) { return absl::OkStatus(); });
  }
  grpc::ServerWriteReactor<v1::WatchEvent>* Watch(grpc::CallbackServerContext* context,
                                                  const v1::WatchRequest*) override {
    return RunStream<v1::WatchEvent>(context, nullptr, [](const auto& stream) {
      stream->OnCancel([stream] { stream->Finish(absl::CancelledError()); });
      stream->TryWrite({});
    });
  }

 private:
  const uint64_t number_;
  frames::Methods methods_;
  Done held_;
  std::unique_ptr<Server> server_;
};

std::string AddressWithFreePort() {
  const frames::OpenPort port = frames::Listen("127.0.0.1:0").value();
  for (const int fd : port.sockets) close(fd);
  return StrCat("127.0.0.1:", port.port);
}

// The parameter: whether the caller is in the same process.
class SharedListenerTest : public ::testing::TestWithParam<bool> {
 protected:
  void SetUp() override { ASSERT_EQ(listener_.Start(), absl::OkStatus()); }

  std::shared_ptr<grpc::Channel> Channel(std::string_view shard = "") { return pool_.Get(address_, shard); }
  absl::StatusOr<uint64_t> NumberOfRole(std::string_view shard = "") {
    grpc::ClientContext context;
    v1::WatchEvent event;
    TERRANE_RETURN_IF_ERROR(FromGrpc(v1::Metadata::NewStub(Channel(shard))->GetRoutes(&context, {}, &event)));
    return event.revision();
  }
  SharedListener& listener() { return listener_; }

 private:
  const std::string address_ = AddressWithFreePort();
  SharedListener listener_{{.address = address_}, address_, {RoleService::Of<v1::Metadata>()}};
  ChannelPool pool_{{.listener = GetParam() ? &listener_ : nullptr}};
};

TEST_P(SharedListenerTest, CallsReachTheRoleThatRunsNow) {
  EXPECT_TRUE(NothingWasSent(NumberOfRole().status()));
  EXPECT_TRUE(NothingWasSent(NumberOfRole("s1").status()));
  auto role = std::make_unique<NumberedRole>(&listener(), 1, "s1");
  EXPECT_EQ(NumberOfRole("s1").value_or(0), 1);
  EXPECT_TRUE(NothingWasSent(NumberOfRole("s2").status()));
  role.reset();
  EXPECT_TRUE(NothingWasSent(NumberOfRole().status()));
  role = std::make_unique<NumberedRole>(&listener(), 2, "s2");
  EXPECT_EQ(NumberOfRole("s2").value_or(0), 2);
  EXPECT_TRUE(NothingWasSent(NumberOfRole("s1").status()));
}

TEST_P(SharedListenerTest, ARoleThatStopsCancelsItsStreams) {
  NumberedRole role(&listener(), 1, "s1");
  const auto stub = v1::Metadata::NewStub(Channel());
  grpc::ClientContext context;
  const auto reader = stub->Watch(&context, {});
  v1::WatchEvent event;
  ASSERT_TRUE(reader->Read(&event));
  role.server().Shutdown(0ms);
  EXPECT_FALSE(reader->Read(&event));
  EXPECT_FALSE(reader->Finish().ok());
  grpc::ClientContext later;
  EXPECT_TRUE(NothingWasSent(FromGrpc(stub->Watch(&later, {})->Finish())));
}

TEST_P(SharedListenerTest, ARoleThatStopsAwaitsItsFramesAndRefusesNewOnes) {
  const frames::Methods& methods = *listener().MethodsAt(listener().address());
  constexpr uint16_t kGet = frames::kMethodOf<v1::ShardGetRequest>;
  ASSERT_EQ(methods.Find(kGet), nullptr);
  EXPECT_TRUE(NothingWasSent(methods.Missing(kGet)));
  NumberedRole role(&listener(), 1, "s1");
  const Call call(std::nullopt);
  const v1::ShardGetRequest request;
  v1::ShardGetResponse response;
  absl::Status answer = absl::UnknownError("none");
  const auto send = [&] {
    methods.Find(kGet)->run(call, request, &response, [&](absl::Status status) { answer = std::move(status); });
  };
  send();
  auto stopped = std::async(std::launch::async, [&] { role.server().Shutdown(0ms); });
  EXPECT_EQ(stopped.wait_for(50ms), std::future_status::timeout);
  role.AnswerFrame();
  stopped.get();
  EXPECT_EQ(answer, absl::OkStatus());
  send();
  EXPECT_TRUE(NothingWasSent(answer));
}

TEST_P(SharedListenerTest, RolesAreReplacedUnderCalls) {
  std::atomic<bool> done = false;
  std::atomic<uint64_t> seen = 0;
  [[maybe_unused]] const auto calls = std::async(std::launch::async, [&] {
    while (!done) {
      const absl::StatusOr<uint64_t> number = NumberOfRole();
      EXPECT_TRUE(number.ok() || NothingWasSent(number.status())) << number.status();
      seen = number.value_or(seen.load());
    }
  });
  for (uint64_t number = 1; number <= 30; ++number) {
    const auto role = std::make_unique<NumberedRole>(&listener(), number, "s1");
    while (seen != number) std::this_thread::yield();
    role->server().Shutdown(60s);
  }
  done = true;
}

TEST_P(SharedListenerTest, RefusesAServiceWithoutAFront) {
  v1::ShardAdmin::CallbackService unknown;
  EXPECT_TRUE(absl::IsInternal(Server::Start({.listener = &listener()}, {&unknown}).status()));
}

INSTANTIATE_TEST_SUITE_P(OutsideAndInside, SharedListenerTest, ::testing::Bool());

}  // namespace
}  // namespace terrane::rpc
