// How requests travel from the proxy to the shards.
#include <gmock/gmock.h>

#include <future>
#include <vector>

#include "fatal_relay.h"
#include "net/frames/blocking_client.h"
#include "proxy_fixture.h"
#include "reading_shard.h"

namespace terrane::proxy {
namespace {

using ::terrane::testing::Await;
using testing::FatalRelay;
using testing::ReadingShard;

class TransmissionTest : public ProxyServerTest {
 protected:
  // Documents that are at shard a, because of their names.
  static std::map<std::string, std::string> Documents(const std::vector<std::string>& ids) {
    std::map<std::string, std::string> documents;
    for (const std::string& id : ids) documents[IdKey(id)] = Id(id);
    return documents;
  }
  // Shard a is at this address from now on.
  void Serve(const std::string& address) {
    metadata_.AddShard("a", {address});
    StartProxy({});
  }
  // Reads the document by gRPC until a request has reached the shard in a frame.
  static bool UsesFrames(const ReadingShard& shard, const std::function<absl::StatusOr<std::string>()>& find,
                         const std::string& id) {
    return Await([&] {
      EXPECT_EQ(find().value_or("nothing"), id);
      return shard.CountsOf(IdKey(id)).in_frames > 0;
    });
  }
};

TEST_F(TransmissionTest, RequestsThatCameByGrpcContinueInFrames) {
  ReadingShard shard(Documents({"a"}));
  Serve(shard.address());
  const auto find = [this] { return FindOne(FindOneRequest(Id("a"))); };
  ASSERT_TRUE(UsesFrames(shard, find, "a"));
  // Each loop has a connection of its own, which its first request may not have found yet.
  EXPECT_TRUE(Await([&] {
    const int by_grpc = shard.CountsOf(IdKey("a")).by_grpc;
    for (int i = 0; i < 50; ++i) EXPECT_EQ(find().value_or("nothing"), "a");
    return shard.CountsOf(IdKey("a")).by_grpc == by_grpc;
  }));
}

TEST_F(TransmissionTest, AMethodThatAnOldShardLacksInFramesIsCalledByGrpc) {
  ReadingShard shard(Documents({"a"}), /*knows_get=*/false);
  Serve(shard.address());
  frames::BlockingClient client({.address = proxy_->address(), .host = "", .tls = nullptr});
  const auto call = [&](const auto& request, auto* response) {
    const auto answer = client.Call(frames::kMethodOf<std::decay_t<decltype(request)>>, request, response,
                                    {Clock::System()->Now() + 10s});
    return answer ? answer->status : absl::FailedPreconditionError("no connection, or not known");
  };
  // Both loops of the client's connections get a connection to the shard.
  int before = 0;
  ASSERT_TRUE(Await([&] {
    v1::CountRequest request;
    request.set_collection("shop.orders");
    request.set_filter(Id("a"));
    v1::CountResponse response;
    EXPECT_TRUE(call(request, &response).ok());
    return shard.counted_in_frames() > before + 20;
  }));
  for (int i = 0; i < 20; ++i) {
    v1::FindOneResponse response;
    const absl::Status status = call(FindOneRequest(Id("a")), &response);
    ASSERT_TRUE(status.ok()) << status;
    EXPECT_TRUE(response.found());
  }
  EXPECT_EQ(shard.CountsOf(IdKey("a")).by_grpc, 20);
}

// Requests that wait for their answers are on the connections that the fatal one breaks.
TEST_F(TransmissionTest, ARequestThatKillsConnectionsTakesOthersAlongTwiceOnly) {
  constexpr int kOthers = 12;
  std::vector<std::string> ids = {"a"};
  for (int i = 0; i < kOthers; ++i) ids.push_back(StrCat("held", 10 + i));
  ReadingShard shard(Documents(ids));
  const FatalRelay relay(shard.address(), "fatal");
  Serve(relay.address());
  ASSERT_TRUE(UsesFrames(
      shard, [this] { return FindOne(FindOneRequest(Id("a"))); }, "a"));
  shard.Hold("held");
  std::vector<std::future<absl::StatusOr<std::string>>> others;
  others.reserve(kOthers);
  for (int i = 0; i < kOthers; ++i) {
    others.push_back(std::async(std::launch::async,
                                [&, i] { return FindOne(FindOneRequest(Id(ids[static_cast<size_t>(i) + 1]))); }));
  }
  const auto arrivals = [&](const std::string& id) {
    const ReadingShard::Counts counts = shard.CountsOf(IdKey(id));
    return counts.by_grpc + counts.in_frames;
  };
  for (int i = 0; i < kOthers; ++i) {
    ASSERT_TRUE(Await([&] { return arrivals(ids[static_cast<size_t>(i) + 1]) > 0; }));
  }
  auto fatal = std::async(std::launch::async, [&] { return FindOne(FindOneRequest(Id("fatal"))); });
  // Many more would take so long that the proxy takes itself for isolated, and sends all requests again.
  EXPECT_TRUE(Await([&] { return relay.killed() >= 10; }, 20s));
  shard.Release();
  for (int i = 0; i < kOthers; ++i) {
    const std::string& id = ids[static_cast<size_t>(i) + 1];
    EXPECT_EQ(others[static_cast<size_t>(i)].get().value_or("nothing"), id);
    EXPECT_LE(arrivals(id), 3) << id;
  }
  proxy_.reset();
  EXPECT_FALSE(fatal.get().ok());
}

}  // namespace
}  // namespace terrane::proxy
