// Connections to a real `terrane serve` that do nothing, and requests that cannot be read.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstdio>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "client/client.h"
#include "common/base/random.h"
#include "common/base/status.h"
#include "common/runtime/process.h"
#include "net/frames/inbox.h"
#include "net/frames/methods.h"
#include "net/frames/outbox.h"
#include "net/frames/sockets.h"
#include "support/await.h"
#include "support/node_process.h"
#include "support/temp_directory.h"
#include "support/time_limits.h"
#include "terrane/v1/documents.pb.h"
#include "tools/local_cluster/free_ports.h"

namespace terrane::frames {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

constexpr size_t kIdle = 1'000;
constexpr int64_t kMostMemory = int64_t{32} << 20;  // for all idle connections

class RealServerTest : public ::testing::Test {
 protected:
  void SetUp() override {
    const absl::Status started = node_.Start();
    ASSERT_TRUE(started.ok()) << started;
  }

  static std::string FreeAddress() {
    Random random(Random::SystemSeed());
    return StrCat("127.0.0.1:", local_cluster::ChooseFreePorts(1, random).value().front());
  }
  Stream Connect() const {
    auto stream = OpenStream(node_.address(), nullptr, "", {Clock::System()->Now() + std::chrono::seconds(10)});
    EXPECT_TRUE(stream.ok()) << stream.status();
    return *std::move(stream);
  }
  static void Send(Stream* stream, std::string_view bytes) {
    EXPECT_TRUE(testing::Await([&] {
      const int sent = stream->Write(bytes);
      bytes.remove_prefix(static_cast<size_t>(std::max(sent, 0)));
      return bytes.empty() || sent < 0;
    }));
    EXPECT_TRUE(bytes.empty());
  }
  // Resident memory of the server.
  int64_t Memory() const {
    const std::string pid = ReadWholeFile(node_.directory() / "pid").value_or("");
    const std::string status = ReadWholeFile("/proc/" + pid.substr(0, pid.find('\n')) + "/status").value_or("");
    const size_t at = status.find("VmRSS:");
    int64_t kilobytes = 0;
    EXPECT_TRUE(at != std::string::npos &&
                absl::SimpleAtoi(status.substr(at + 6, status.find(" kB", at) - at - 6), &kilobytes));
    return kilobytes << 10;
  }

  TempDirectory directory_{"frames"};
  testing::NodeProcess node_{directory_ / "node", FreeAddress()};
};

TEST_F(RealServerTest, IdleConnectionsCostLittleAndDisturbNobody) {
  rlimit files{};
  getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;
  setrlimit(RLIMIT_NOFILE, &files);
  ASSERT_GT(files.rlim_cur, kIdle + 100);
  const auto client = client::Client::Connect({.proxies = {node_.address()}}).value();
  v1::CreateCollectionRequest collection;
  collection.set_name("test.idle");
  const absl::Status created = client->CreateCollection(collection).status();
  ASSERT_TRUE(created.ok()) << created;
  // Returns how long the slowest of many requests took.
  const auto work = [&] {
    std::chrono::nanoseconds slowest{0};
    for (int i = 0; i < 500; ++i) {
      const MonotonicTime began = Clock::System()->Now();
      const absl::Status status = client->Count("test.idle").status();
      EXPECT_TRUE(status.ok()) << status;
      slowest = std::max(slowest, Clock::System()->Now() - began);
    }
    return slowest;
  };
  work();
  const int64_t before = Memory();

  std::vector<Stream> idle;
  idle.reserve(kIdle);
  for (size_t i = 0; i < kIdle; ++i) idle.push_back(Connect());
  Stream half = Connect();
  std::string frame(kHeaderBytes + kPieceBytes, 'x');
  PutHeader({.method = kMethodOf<v1::FindOneRequest>, .call = 1, .bytes = kPieceBytes}, frame.data());
  Send(&half, std::string_view(frame).substr(0, frame.size() / 2));

  EXPECT_TRUE(testing::InTime(work(), std::chrono::seconds(1)));
  const int64_t cost = Memory() - before;
  std::printf("%zu idle connections and half a frame cost %lld KiB, %lld bytes each\n", kIdle,
              static_cast<long long>(cost >> 10), static_cast<long long>(cost) / static_cast<long long>(kIdle));
  EXPECT_LT(cost, kMostMemory);
  // All are still connected.
  idle.push_back(std::move(half));
  for (const Stream& stream : idle) {
    char byte = 0;
    ASSERT_EQ(recv(stream.fd(), &byte, 1, MSG_PEEK | MSG_DONTWAIT), -1);
    ASSERT_EQ(errno, EAGAIN);
  }
}

TEST_F(RealServerTest, ARequestThatCannotBeReadIsRefusedAndHardlyLogged) {
  constexpr uint32_t kRequests = 200;
  Stream stream = Connect();
  Outbox outbox;
  for (uint32_t call = 1; call <= kRequests; ++call) {
    // Field 1, the collection, is one byte that is no UTF-8.
    outbox.Add({.kind = Kind::kRequest, .method = kMethodOf<v1::FindOneRequest>, .call = call}, "\x0a\x01\xff");
  }
  Send(&stream, outbox.Next());
  uint32_t refused = 0;
  Inbox inbox([&](const Header& header, std::string_view payload) {
    const absl::Status status = DecodeError(payload);
    if (header.kind != Kind::kError || !absl::IsInvalidArgument(status)) return;
    EXPECT_THAT(std::string(status.message()), HasSubstr("FindOneRequest"));
    ++refused;
  });
  EXPECT_TRUE(testing::Await([&] {
    char bytes[4096];
    const int got = stream.Read(bytes, sizeof bytes);
    return (got > 0 && !inbox.Take({bytes, static_cast<size_t>(got)}).ok()) || refused == kRequests;
  }));
  EXPECT_EQ(refused, kRequests);
  ASSERT_TRUE(node_.Stop());
  const std::string output = node_.Output();
  EXPECT_THAT(output, Not(HasSubstr("[libprotobuf")));
  size_t lines = 0;
  for (size_t at = output.find("UTF-8"); at != std::string::npos; at = output.find("UTF-8", at + 1)) ++lines;
  EXPECT_LE(lines, 3u) << output;
}

}  // namespace
}  // namespace terrane::frames
