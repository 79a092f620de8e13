#include <gtest/gtest.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <future>
#include <memory>
#include <string>

#include "net/frames/connection.h"

namespace terrane::frames {
namespace {

class LongSender final : public Connection {
 public:
  LongSender(Loop* loop, int fd) : Connection(loop, Stream(fd)) {}
  using Connection::SendBytes;

  std::promise<void> received;

 private:
  void OnMessage(const Header&, std::string_view) override { received.set_value(); }
  void OnClosed() override {}
};

TEST(FullSocketTest, SendsTheRestAfterAMessageHasArrivedMeanwhile) {
  constexpr size_t kBytes = size_t{16} << 20;
  constexpr int kPatienceMs = 20'000;
  std::array<int, 2> fds{};
  ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds.data()), 0);
  Loop loop("test");
  const auto sender = std::make_shared<LongSender>(&loop, fds[0]);
  loop.Post([sender] {
    sender->Open();
    sender->SendBytes(std::string(kBytes, 'x'));
  });
  pollfd other{.fd = fds[1], .events = POLLIN};
  ASSERT_EQ(poll(&other, 1, kPatienceMs), 1);
  std::array<char, kHeaderBytes> frame{};
  PutHeader({.kind = Kind::kAnswer, .call = 1}, frame.data());
  ASSERT_EQ(write(other.fd, frame.data(), frame.size()), frame.size());
  sender->received.get_future().wait();

  std::string buffer(kPieceBytes, '\0');
  for (size_t bytes = 0; bytes < kBytes;) {
    ASSERT_EQ(poll(&other, 1, kPatienceMs), 1) << "after " << bytes << " bytes";
    const ssize_t got = read(other.fd, buffer.data(), buffer.size());
    ASSERT_GT(got, 0);
    bytes += static_cast<size_t>(got);
  }
  loop.Stop();
  close(other.fd);
}

}  // namespace
}  // namespace terrane::frames
