#include "open_load.h"

#include <sys/epoll.h>
#include <unistd.h>

#include <array>

#include "common/status.h"
#include "frames/inbox.h"
#include "frames/outbox.h"
#include "frames/sockets.h"
#include "rpc/status.h"

namespace terrane::bench {
namespace {

constexpr size_t kLinks = 1000;
constexpr int kBurst = 16;  // one core cannot send single requests fast enough to overload another
constexpr size_t kRing = size_t{1} << 23;

}  // namespace

struct OpenLoad::Link {
  Link(OpenLoad* load, frames::Stream its_stream)
      : stream(std::move(its_stream)), inbox(std::bind_front(&OpenLoad::Count, load)) {}
  frames::Stream stream;
  frames::Inbox inbox;
  frames::Outbox outbox;
};

OpenLoad::OpenLoad(uint16_t method, std::function<const std::string&()> next)
    : method_(method),
      next_(std::move(next)),
      epoll_(epoll_create1(EPOLL_CLOEXEC)),
      due_(kRing),
      buffer_(size_t{128} << 10, '\0') {}

OpenLoad::~OpenLoad() {
  close(epoll_);
}

absl::StatusOr<std::unique_ptr<OpenLoad>> OpenLoad::Connect(const std::string& address, uint16_t method,
                                                            std::function<const std::string&()> next) {
  std::unique_ptr<OpenLoad> load(new OpenLoad(method, std::move(next)));
  for (size_t i = 0; i < kLinks; ++i) {
    TERRANE_ASSIGN_OR_RETURN(frames::Stream stream,
                             frames::OpenStream(address, nullptr, "", Clock::System()->Now() + kDeadline));
    epoll_event event{EPOLLIN, {.u64 = i}};
    epoll_ctl(load->epoll_, EPOLL_CTL_ADD, stream.fd(), &event);
    load->links_.push_back(std::make_unique<Link>(load.get(), std::move(stream)));
  }
  return load;
}

// The time of a request counts from when it was due. So a generator that lags behind hides no waiting.
absl::Status OpenLoad::SendBurst(MonotonicTime due) {
  Link& link = *links_[calls_ / kBurst % kLinks];
  for (int i = 0; i < kBurst; ++i) {
    due_[++calls_ % kRing] = due;
    link.outbox.Add({.method = method_, .call = calls_, .number = std::chrono::milliseconds(kDeadline).count()},
                    next_());
  }
  unanswered_ += kBurst;
  tally_->sent += kBurst;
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

absl::Status OpenLoad::Receive(int timeout_ms) {
  std::array<epoll_event, 256> events{};
  const int ready = epoll_wait(epoll_, events.data(), events.size(), timeout_ms);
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
    TERRANE_RETURN_IF_ERROR(Receive(next_due() <= now_ ? 0 : 1));
    if (now_ < second) continue;
    second += std::chrono::seconds(1);
    each_second();
  }
  return absl::OkStatus();
}

}  // namespace terrane::bench
