// A server needs a bounded amount of memory, whatever its clients send or leave unread.
#include <poll.h>

#include <list>
#include <vector>

#include "common/base/mutex.h"
#include "net/frames/inbox.h"
#include "net/frames/outbox.h"
#include "server_fixture.h"

namespace terrane::frames {
namespace {

constexpr size_t kMiB = size_t{1} << 20;

// Sends requests without waiting for their answers.
class PipeliningClient {
 public:
  explicit PipeliningClient(const std::string& address)
      : stream_(OpenStream(address, nullptr, "", {Clock::System()->Now() + std::chrono::seconds(30)}).value()) {}

  // False: the server has closed the connection.
  bool Send(std::string_view bytes) {
    while (!bytes.empty()) {
      const int sent = stream_.Write(bytes);
      if (sent < 0 || (sent == 0 && !Wait(POLLOUT))) return false;
      bytes.remove_prefix(static_cast<size_t>(sent));
    }
    return true;
  }
  // The server's method answers with a document of this size. With 0 it waits for the test.
  bool Ask(int times, size_t answer_bytes) {
    v1::CountRequest request;
    request.set_filter(StrCat(answer_bytes));
    Outbox outbox;
    for (int i = 0; i < times; ++i) outbox.Add({.method = kMethodOf<v1::CountRequest>, .call = ++calls_}, request);
    return Send(outbox.Next());
  }
  // Returns the kinds of the next answers.
  std::vector<Kind> Receive(size_t count) {
    std::vector<Kind> kinds;
    Inbox inbox([&](const Header& header, std::string_view) { kinds.push_back(header.kind); });
    std::string buffer(kPieceBytes, '\0');
    while (kinds.size() < count && Wait(POLLIN)) {
      const int got = stream_.Read(buffer.data(), buffer.size());
      if (got < 0 || !inbox.Take({buffer.data(), static_cast<size_t>(got)}).ok()) break;
    }
    return kinds;
  }

 private:
  bool Wait(int16_t events) const {
    pollfd socket{stream_.fd(), events, 0};
    return poll(&socket, 1, 30'000) > 0;
  }

  Stream stream_;
  uint32_t calls_ = 0;
};

class ServerMemoryTest : public FramesServerTest {
 protected:
  ServerMemoryTest() {
    methods_.Add<v1::CountRequest, v1::FindOneResponse>(
        [this](const Call&, const v1::CountRequest* request, v1::FindOneResponse* response, Done done) {
          response->mutable_document()->resize(std::stoul(request->filter()));
          ++begun_;
          if (!response->document().empty()) return done(absl::OkStatus());
          MutexLock lock(waiting_mutex_);
          waiting_.push_back(std::move(done));
        });
  }
  // Returns when each loop has ended the round that it was in.
  void AwaitLoops() {
    std::atomic<int> passed = 0;
    for (size_t i = 0; i < 2; ++i) loops_[i].Post([&] { ++passed; });
    ASSERT_TRUE(testing::Await([&] { return passed == 2; }));
  }
  int EndWaiting() {
    MutexLock lock(waiting_mutex_);
    const std::vector<Done> waiting = std::exchange(waiting_, {});
    lock.unlock();
    for (const Done& done : waiting) done(absl::OkStatus());
    return static_cast<int>(waiting.size());
  }

  std::atomic<int> begun_ = 0;
  Mutex waiting_mutex_;
  std::vector<Done> waiting_ ABSL_GUARDED_BY(waiting_mutex_);
};

TEST_F(ServerMemoryTest, BeginsNoMoreRequestsWhileTheirClientReadsNoAnswers) {
  Start();
  PipeliningClient client(address_);
  ASSERT_TRUE(client.Ask(120, kMiB));
  ASSERT_TRUE(testing::Await([&] { return begun_ > 0; }));
  AwaitLoops();
  EXPECT_LT(begun_, 60);
  EXPECT_EQ(client.Receive(120), std::vector<Kind>(120, Kind::kAnswer));
}

TEST_F(ServerMemoryTest, RunsFewRequestsOfAnApplicationAtOnce) {
  Start();
  PipeliningClient client(address_);
  ASSERT_TRUE(client.Ask(100, 0));
  ASSERT_TRUE(testing::Await([&] { return begun_ > 0; }));
  AwaitLoops();
  EXPECT_EQ(begun_, 16);
  int ended = 0;
  ASSERT_TRUE(testing::Await([&] { return (ended += EndWaiting()) == 100; }));
  EXPECT_EQ(client.Receive(100), std::vector<Kind>(100, Kind::kAnswer));
}

TEST_F(ServerMemoryTest, RefusesLargeAnswersWhileTooManyWaitForTheirClients) {
  Start();
  std::list<PipeliningClient> clients;
  for (int i = 0; i < 11; ++i) ASSERT_TRUE(clients.emplace_back(address_).Ask(1, 60 * kMiB));
  ASSERT_TRUE(testing::Await([&] { return begun_ == 11; }));
  AwaitLoops();
  BlockingClient other({.address = address_});
  EXPECT_TRUE(Find(&other, "c", "small").ok());
  int refused = 0;
  for (PipeliningClient& client : clients) refused += client.Receive(1) == std::vector{Kind::kError} ? 1 : 0;
  EXPECT_GT(refused, 0);
  ASSERT_TRUE(clients.front().Ask(1, 60 * kMiB));
  EXPECT_EQ(clients.front().Receive(1), std::vector{Kind::kAnswer});
}

TEST_F(ServerMemoryTest, ClosesConnectionsWhenHalfMessagesNeedTooMuchMemory) {
  Start();
  std::string piece(kHeaderBytes + kPieceBytes, 'x');
  PutHeader({.more = true, .call = 1, .bytes = kPieceBytes}, piece.data());
  std::list<PipeliningClient> clients;
  bool open = true;
  while (open) {
    ASSERT_LT(clients.size(), 11);
    PipeliningClient& client = clients.emplace_back(address_);
    for (size_t sent = 0; open && sent < 60 * kMiB; sent += kPieceBytes) open = client.Send(piece);
  }
  EXPECT_GT(clients.size(), 8);
  BlockingClient other({.address = address_});
  EXPECT_TRUE(Find(&other, "c", "small").ok());
  clients.clear();
  EXPECT_TRUE(testing::Await([&] { return Find(&other, "c", std::string(40 * kMiB, 'x')).ok(); }));
}

}  // namespace
}  // namespace terrane::frames
