#include "net/frames/feed_sender.h"

#include <poll.h>

#include <array>
#include <utility>

#include "common/base/endpoint.h"
#include "common/base/status.h"
#include "net/frames/sockets.h"

namespace terrane::frames {
namespace {

constexpr std::chrono::seconds kTimeToOpenFeed{2};
constexpr std::chrono::milliseconds kBetweenChecks{20};

}  // namespace

absl::StatusOr<FeedSender> FeedSender::Open(const Options& options) {
  // Before it connects, so that a change meanwhile counts as a move.
  std::shared_ptr<const HostAddresses::List> addresses;
  if (HasHostName(options.address)) {
    TERRANE_ASSIGN_OR_RETURN(addresses, HostAddresses::OfProcess().Await(HostOf(options.address),
                                                                         Clock::System()->Now() + 10 * kBetweenChecks));
  }
  TERRANE_ASSIGN_OR_RETURN(Stream stream,
                           OpenStream(options.address, options.tls, options.host,
                                      {Clock::System()->Now() + kTimeToOpenFeed, options.stop}, Use::kFeed));
  return FeedSender(options, std::move(stream), std::move(addresses));
}

bool FeedSender::IsAlive() {
  const MonotonicTime now = Clock::System()->Now();
  if (!is_over_ && now - checked_ >= kBetweenChecks) is_over_ = !CheckAlive(now);
  return !is_over_;
}

bool FeedSender::CheckAlive(MonotonicTime now) {
  checked_ = now;
  std::array<char, 1024> receipts;
  for (int got = 1; got != 0;) {
    got = stream_.Read(receipts.data(), receipts.size());
    if (got < 0) return false;
    if (got > 0) unanswered_since_.reset();
  }
  if (now - unanswered_since_.value_or(now) > options_.silence) return false;
  return addresses_ == nullptr || !HasMoved(*addresses_, *HostAddresses::OfProcess().Known(
                                                             HostOf(options_.address), HostAddresses::kWhileConnected));
}

bool FeedSender::Add(const google::protobuf::MessageLite& message) {
  outbox_.Add({.kind = Kind::kRequest, .call = 1}, message);
  // The outbox would let later messages pass a long one.
  return outbox_.bytes() <= kPieceBytes || Flush();
}

int FeedSender::WriteSome() {
  if (!unanswered_since_) unanswered_since_ = Clock::System()->Now();
  const int sent = is_over_ ? -1 : stream_.Write(outbox_.Next());
  is_over_ = sent < 0;
  if (sent > 0) outbox_.Written(static_cast<size_t>(sent));
  return sent;
}

bool FeedSender::SendAtOnce(const google::protobuf::MessageLite& message) {
  outbox_.Add({.kind = Kind::kRequest, .call = 1}, message);
  return WriteSome() > 0 && outbox_.bytes() == 0;
}

bool FeedSender::Flush() {
  while (!outbox_.Next().empty()) {
    const int sent = WriteSome();
    if (sent < 0) return false;
    if (sent > 0) continue;
    pollfd socket{stream_.fd(), static_cast<short>(stream_.wants_write() ? POLLOUT : POLLIN), 0};
    poll(&socket, 1, static_cast<int>(kBetweenChecks.count()));
    if ((options_.stop != nullptr && *options_.stop) || !IsAlive()) return false;
  }
  return true;
}

}  // namespace terrane::frames
