#include "open_load.h"

#include <sys/epoll.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "common/base/status.h"
#include "net/frames/inbox.h"
#include "net/frames/outbox.h"
#include "net/frames/sockets.h"
#include "net/rpc/status.h"

namespace terrane::bench {
namespace {

constexpr size_t kRing = size_t{1} << 23;

}  // namespace

struct OpenLoad::Link {
  Link(OpenLoad* load, frames::Stream its_stream)
      : stream(std::move(its_stream)), inbox(std::bind_front(&OpenLoad::Count, load)) {}
  frames::Stream stream;
  frames::Inbox inbox;
  frames::Outbox outbox;
};

OpenLoad::OpenLoad(Options options)
    : options_(std::move(options)),
      epoll_(epoll_create1(EPOLL_CLOEXEC)),
      due_(kRing),
      tags_(kRing),
      buffer_(size_t{128} << 10, '\0') {}

OpenLoad::~OpenLoad() {
  close(epoll_);
}

absl::StatusOr<std::unique_ptr<OpenLoad>> OpenLoad::Connect(const std::string& address, Options options) {
  std::unique_ptr<OpenLoad> load(new OpenLoad(std::move(options)));
  for (size_t i = 0; i < load->options_.connections; ++i) {
    TERRANE_ASSIGN_OR_RETURN(frames::Stream stream,
                             frames::OpenStream(address, nullptr, "", {Clock::System()->Now() + kDeadline}));
    epoll_event event{EPOLLIN, {.u64 = i}};
    epoll_ctl(load->epoll_, EPOLL_CTL_ADD, stream.fd(), &event);
    load->links_.push_back(std::make_unique<Link>(load.get(), std::move(stream)));
  }
  return load;
}

// The time of a request counts from when it was due. So a generator that lags behind hides no waiting.
absl::Status OpenLoad::SendBurst(MonotonicTime due) {
  Link& link = *links_[calls_ / static_cast<uint32_t>(options_.burst) % links_.size()];
  for (int i = 0; i < options_.burst; ++i) {
    const Request& request = options_.next();
    due_[++calls_ % kRing] = due;
    tags_[calls_ % kRing] = request.tag;
    link.outbox.Add({.method = request.method, .call = calls_, .number = std::chrono::milliseconds(kDeadline).count()},
                    request.bytes);
  }
  unanswered_ += options_.burst;
  tally_->sent += options_.burst;
  // What the socket does not take now waits for the next burst.
  const int written = link.stream.Write(link.outbox.Next());
  if (written < 0) return Unavailable("the server has closed a connection");
  link.outbox.Written(static_cast<size_t>(written));
  return absl::OkStatus();
}

void OpenLoad::Count(const frames::Header& header, std::string_view payload) {
  --unanswered_;
  const std::chrono::nanoseconds waited = now_ - due_[header.call % kRing];
  const auto us = static_cast<uint64_t>(waited / std::chrono::microseconds(1));
  if (options_.answered) options_.answered(tags_[header.call % kRing], us);
  const bool answered = header.kind == frames::Kind::kAnswer;
  if (!answered || waited > kQuick) tally_->last_trouble = now_ - began_;
  if (answered && waited <= kDeadline) {
    ++tally_->good;
    return tally_->good_us.Record(us);
  }
  if (!answered && payload != overload_ && rpc::ReasonOf(frames::DecodeError(payload)) == v1::ErrorDetail::OVERLOADED)
    overload_ = payload;
  const bool refused = !answered && payload == overload_;
  ++(refused ? tally_->refused : tally_->failed);
  if (refused) tally_->refused_us.Record(us);
}

absl::Status OpenLoad::Receive(std::chrono::nanoseconds timeout) {
  const timespec wait{0, timeout.count()};
  std::array<epoll_event, 256> events{};
  const int ready = epoll_pwait2(epoll_, events.data(), events.size(), &wait, nullptr);
  now_ = Clock::System()->Now();
  for (int i = 0; i < ready; ++i) {
    Link& link = *links_[events[static_cast<size_t>(i)].data.u64];
    const int got = link.stream.Read(buffer_.data(), buffer_.size());
    if (got < 0) return Unavailable("the server has closed a connection");
    TERRANE_RETURN_IF_ERROR(link.inbox.Take({buffer_.data(), static_cast<size_t>(got)}));
  }
  return absl::OkStatus();
}

absl::Status OpenLoad::Run(const Phase& phase, Tally* tally, const std::function<void()>& each_second) {
  tally_ = tally;
  began_ = now_ = Clock::System()->Now();
  const auto next_due = [&]() -> MonotonicTime {
    if (phase.rate == 0) return unanswered_ < phase.window ? now_ : MonotonicTime::max();
    return began_ + std::chrono::nanoseconds(static_cast<int64_t>(static_cast<double>(tally->sent) * 1e9 / phase.rate));
  };
  for (MonotonicTime second = began_; now_ < began_ + phase.length;) {
    for (int bursts = 0; bursts < 64 && next_due() <= now_; ++bursts) TERRANE_RETURN_IF_ERROR(SendBurst(next_due()));
    TERRANE_RETURN_IF_ERROR(
        Receive(std::clamp<std::chrono::nanoseconds>(next_due() - now_, {}, std::chrono::milliseconds(1))));
    if (now_ < second) continue;
    second += std::chrono::seconds(1);
    each_second();
  }
  return absl::OkStatus();
}

}  // namespace terrane::bench
