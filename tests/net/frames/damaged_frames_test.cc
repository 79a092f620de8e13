// Sends frames that are damaged in random ways. The server must serve its other clients and stay small.
#include <netinet/in.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include <cstdlib>
#include <string>

#include "common/base/random.h"
#include "net/frames/frame.h"
#include "net/frames/outbox.h"
#include "server_fixture.h"

namespace terrane::frames {
namespace {

// Requests of several kinds, as a client sends them.
std::string GoodBytes(Random* random) {
  Outbox outbox;
  outbox.AddBytes(kPreamble);
  for (uint32_t call = 1; call <= 1 + random->Below(5); ++call) {
    v1::FindOneRequest request;
    request.set_collection(random->Below(4) == 0 ? "fail" : "c");
    request.set_filter(random->Bytes(random->Below(10) == 0 ? 3 * kPieceBytes : random->Below(200)));
    const auto kind = random->Below(6) == 0 ? Kind::kCancel : Kind::kRequest;
    outbox.Add({.kind = kind, .method = kMethodOf<v1::FindOneRequest>, .call = call}, request);
  }
  std::string bytes;
  for (std::string_view next = outbox.Next(); !next.empty(); next = outbox.Next()) {
    bytes.append(next);
    outbox.Written(next.size());
  }
  return bytes;
}

void Damage(Random* random, std::string* bytes) {
  for (uint64_t i = 0; i <= random->Below(4); ++i) {
    const size_t at = random->Below(random->Below(2) == 0 ? std::min<size_t>(bytes->size(), 200) : bytes->size());
    switch (random->Below(4)) {
      case 0:
        (*bytes)[at] = static_cast<char>(random->Next());
        break;
      case 1:
        bytes->erase(at, random->Below(30));
        break;
      case 2:
        bytes->insert(at, random->Bytes(random->Below(30)));
        break;
      default:
        bytes->resize(at + 1);
    }
  }
}

class DamagedFramesTest : public FramesServerTest {
 protected:
  void Send(std::string_view bytes) const {
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    sockaddr_in to{};
    to.sin_family = AF_INET;
    to.sin_port = htons(static_cast<uint16_t>(std::stoi(address_.substr(address_.find(':') + 1))));
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    ASSERT_EQ(connect(fd, reinterpret_cast<const sockaddr*>(&to), sizeof to), 0);
    const timeval limit{1, 0};
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);
    while (!bytes.empty()) {
      const ssize_t sent = send(fd, bytes.data(), bytes.size(), MSG_NOSIGNAL);
      if (sent <= 0) break;
      bytes.remove_prefix(static_cast<size_t>(sent));
    }
    close(fd);
  }
};

// TERRANE_FUZZ_SECONDS makes it run longer.
TEST_F(DamagedFramesTest, DisturbNobody) {
  Start();
  const char* const seconds = getenv("TERRANE_FUZZ_SECONDS");
  const auto until = Clock::System()->Now() + std::chrono::seconds(seconds == nullptr ? 0 : std::stoi(seconds));
  Random random(11);
  BlockingClient client({.address = address_});
  int connections = 0;
  for (; connections < 500 || Clock::System()->Now() < until; ++connections) {
    std::string bytes = GoodBytes(&random);
    Damage(&random, &bytes);
    ASSERT_NO_FATAL_FAILURE(Send(bytes));
    if (connections % 50 != 0) continue;
    ASSERT_EQ(Find(&client, "c", "x").value_or(""), "x") << connections;
  }
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  EXPECT_LT(usage.ru_maxrss, 2'000'000) << "KiB";
  RecordProperty("connections", connections);
  printf("%d connections, at most %ld MiB\n", connections, usage.ru_maxrss / 1024);
}

}  // namespace
}  // namespace terrane::frames
