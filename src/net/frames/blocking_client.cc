#include "net/frames/blocking_client.h"

#include <errno.h>
#include <poll.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "net/frames/errors.h"
#include "net/frames/inbox.h"
#include "net/frames/outbox.h"
#include "net/frames/sockets.h"

namespace terrane::frames {
namespace {

constexpr std::chrono::milliseconds kConnects(300);
constexpr std::chrono::milliseconds kLookForCancel(100);
// A server may have closed a connection that was idle for longer than this.
constexpr std::chrono::milliseconds kTrusted(20);
constexpr std::chrono::seconds kKept(60);  // a connection that no call needs
constexpr size_t kReadBytes = size_t{64} * 1024;

bool HasEnded(const Stream& stream) {
  pollfd socket{stream.fd(), POLLIN, 0};
  return poll(&socket, 1, 0) != 0;  // between calls, a server sends nothing
}

// One call on a connection.
class Exchange {
 public:
  Exchange(Stream* stream, const BlockingClient::CallOptions& options) : stream_(*stream), options_(options) {}

  // Sends what the outbox has, and reads until `inbox` has found the answer.
  BlockingClient::Answer Run(Outbox* outbox, Inbox* inbox, const std::optional<Header>& answer) {
    thread_local std::vector<char> buffer(kReadBytes);
    bool may_have_come = stream_.encrypted();  // right after the request there is nothing to read
    while (!answer) {
      bool full = false;
      if (const std::string_view next = outbox->Next(); !next.empty()) {
        const int sent = stream_.Write(next);
        if (sent < 0) return {Broken()};
        outbox->Written(static_cast<size_t>(sent));
        if (sent > 0) continue;
        full = stream_.wants_write();
        may_have_come = true;
      }
      if (std::exchange(may_have_come, true)) {
        const int got = stream_.Read(buffer.data(), buffer.size());
        if (got < 0 || (got > 0 && !inbox->Take({buffer.data(), static_cast<size_t>(got)}).ok())) return {Broken()};
        if (got > 0) continue;
        full = full || stream_.wants_write();
      }
      if (std::optional<BlockingClient::Answer> over = Wait(full)) return *std::move(over);
    }
    return {absl::OkStatus()};
  }

 private:
  // Returns the reason if there is nothing more to wait for.
  std::optional<BlockingClient::Answer> Wait(bool for_write) const {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(options_.deadline - Clock::System()->Now());
    if (left.count() <= 0) return BlockingClient::Answer{NoAnswer()};
    const bool looks = options_.cancelled != nullptr && *options_.cancelled;
    if (looks && (*options_.cancelled)()) {
      return BlockingClient::Answer{absl::CancelledError("cancelled by the client"), 0, true};
    }
    pollfd socket{stream_.fd(), static_cast<short>(for_write ? POLLIN | POLLOUT : POLLIN), 0};
    const auto wait = looks ? std::min(left, kLookForCancel) : std::min(left, std::chrono::milliseconds(60'000));
    if (poll(&socket, 1, static_cast<int>(wait.count())) < 0 && errno != EINTR) return BlockingClient::Answer{Broken()};
    return std::nullopt;
  }

  Stream& stream_;
  const BlockingClient::CallOptions& options_;
};

}  // namespace

std::optional<BlockingClient::Idle> BlockingClient::Connection(MonotonicTime deadline) {
  const MonotonicTime now = Clock::System()->Now();
  {
    MutexLock lock(mutex_);
    while (!idle_.empty()) {
      Idle last = std::move(idle_.back());
      idle_.pop_back();
      if (now - last.since < kTrusted || !HasEnded(last.stream)) return last;
    }
    if (now < try_again_) return std::nullopt;
  }
  absl::StatusOr<Stream> made =
      OpenStream(options_.address, options_.tls.get(), options_.host, {std::min(deadline, now + kConnects)});
  if (made.ok()) return Idle{std::move(made.value()), now, nullptr};
  MutexLock lock(mutex_);
  try_again_ = Clock::System()->Now() + PauseAfter(made.status());
  return std::nullopt;
}

std::optional<BlockingClient::Answer> BlockingClient::Call(uint16_t method,
                                                           const google::protobuf::MessageLite& request,
                                                           google::protobuf::MessageLite* response,
                                                           const CallOptions& options) {
  if (request.ByteSizeLong() > kMessageBytes) return std::nullopt;  // gRPC has a good error for it
  std::optional<Idle> connection = Connection(options.deadline);
  if (!connection) return std::nullopt;
  Answer result;
  std::optional<Header> answer;
  Inbox inbox([&](const Header& header, std::string_view payload) {
    answer = header;
    if (header.kind == Kind::kError) {
      result.status = DecodeError(payload);
    } else if (header.kind == Kind::kRefusal) {
      result.status = Refused();
    } else if (header.kind != Kind::kAnswer ||
               !response->ParseFromArray(payload.data(), static_cast<int>(payload.size()))) {
      result.status = Broken();
    }
  });
  Outbox outbox;
  if (connection->token != options.token)
    outbox.Add({.kind = Kind::kToken}, options.token == nullptr ? std::string_view() : *options.token);
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(options.deadline - Clock::System()->Now());
  outbox.Add({.kind = Kind::kRequest,
              .method = method,
              .call = 1,
              .number = static_cast<uint32_t>(std::clamp<int64_t>(left.count(), 1, UINT32_MAX)),
              .time = options_.hybrid_clock == nullptr ? 0 : options_.hybrid_clock->Latest()},
             request);
  Answer ended = Exchange(&connection->stream, options).Run(&outbox, &inbox, answer);
  if (!ended.status.ok()) return ended;  // closes the connection, so the server can stop the request
  if (absl::IsUnimplemented(result.status)) return std::nullopt;  // the server has the method in gRPC, if at all
  result.resent = answer->number;
  if (answer->time != 0 && options_.hybrid_clock != nullptr) options_.hybrid_clock->ObserveForeign(answer->time);
  const MonotonicTime now = Clock::System()->Now();
  MutexLock lock(mutex_);
  idle_.push_back({std::move(connection->stream), now, options.token});
  while (now - idle_.front().since > kKept) idle_.pop_front();
  return result;
}

}  // namespace terrane::frames
