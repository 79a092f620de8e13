#include "net/rpc/leader_client.h"

#include <algorithm>

#include "net/frames/errors.h"

namespace terrane::rpc {
namespace {

constexpr RetryPolicy kPolicy{.first = std::chrono::milliseconds(10), .greatest = std::chrono::milliseconds(100)};

// A call whose attempts may take minutes searches for the leader for only this long.
constexpr std::chrono::seconds kSearch(5);

bool NothingWasDone(const absl::Status& status) {
  return ReasonOf(status) == v1::ErrorDetail::NOT_LEADER || NothingWasSent(status);
}

bool WorthAnotherAttempt(const absl::Status& status, bool repeatable) {
  if (NothingWasDone(status)) return true;
  if (!repeatable) return false;
  return status.code() == absl::StatusCode::kUnavailable || status.code() == absl::StatusCode::kDeadlineExceeded;
}

// Not CANCELLED, because that would mean that the caller has cancelled the call. With UNAVAILABLE the caller may ask
// another node.
absl::Status Stopped(bool unsure) {
  if (!unsure) return Unavailable("shutting down");
  return WithReason(Unavailable("shutting down before the answer arrived"), v1::ErrorDetail::OUTCOME_UNKNOWN);
}

}  // namespace

absl::Status LeaderClient::Call(MonotonicTime deadline, const Attempt& attempt,
                                std::chrono::milliseconds attempt_timeout, bool repeatable) {
  Backoff backoff(kPolicy);
  absl::Status last = Unavailable("no endpoint of ", service_, " is configured");
  const MonotonicTime began = Clock::System()->Now();
  if (began >= deadline) return Unavailable("the deadline passed before ", service_, " was asked");
  int hints = 0;
  int wrong_hints = 0;
  bool unsure = false;  // a request that may have an effect was sent
  for (;;) {
    const MonotonicTime now = Clock::System()->Now();
    if (now >= deadline) return last;
    const std::string endpoint = tracker_.Current();
    bool hurry = false;
    if (!endpoint.empty()) {
      bool cancelled = false;
      last = Try(attempt, endpoint, std::min<MonotonicTime>(deadline, now + attempt_timeout), repeatable, &cancelled);
      if (last.ok()) {
        tracker_.Learn(endpoint);
        return last;
      }
      // The true leader gives this answer too if it has an older version.
      if (absl::IsUnimplemented(last) && tracker_.Failed(endpoint, last) && ++wrong_hints < 3) continue;
      const absl::Status answer = last;
      unsure = unsure || !NothingWasDone(answer);
      if (cancelled && (absl::IsCancelled(answer) || WorthAnotherAttempt(answer, repeatable))) return Stopped(unsure);
      if (NobodyAnswered(answer) || ReasonOf(answer) == v1::ErrorDetail::NOT_LEADER) {
        last = Annotate(answer, StrCat(service_, " at ", endpoint));
      }
      if (!WorthAnotherAttempt(answer, repeatable)) return last;
      if (!repeatable && NothingWasSent(answer) && now > began + kSearch) return last;
      // Pause now and then, because two nodes may name each other as the leader.
      hurry = tracker_.Failed(endpoint, answer) && ++hints % 4 != 0;
    }
    if (hurry) continue;
    auto pause = backoff.Next(Clock::System()->Now(), deadline);
    if (!pause) return last;
    if (!Pause(*pause)) return Stopped(unsure);
  }
}

absl::Status LeaderClient::Try(const Attempt& attempt, const std::string& endpoint, MonotonicTime deadline,
                               bool repeatable, bool* cancelled) {
  const std::shared_ptr<grpc::Channel> channel = pool_->Get(endpoint, shard_);
  const bool connected = AwaitConnection(channel.get(), std::min(deadline, Clock::System()->Now() + kConnectPatience));
  Running running;
  running.endpoint = endpoint;
  running.repeatable = repeatable;
  running.context.set_deadline(SystemDeadline(deadline));
  {
    std::lock_guard lock(mutex_);
    *cancelled = cancelled_;
    if (cancelled_ || !connected) return NoConnection();
    running_.push_back(&running);
  }
  const absl::Status status = FromGrpc(attempt(channel, &running.context));
  std::lock_guard lock(mutex_);
  std::erase(running_, &running);
  *cancelled = cancelled_;
  return running.given_up && absl::IsCancelled(status) ? frames::NoAnswer() : status;
}

void LeaderClient::GiveUpOn(std::string_view endpoint) {
  std::lock_guard lock(mutex_);
  for (Running* running : running_) {
    if (!running->repeatable || running->endpoint != endpoint) continue;
    running->given_up = true;
    running->context.TryCancel();
  }
}

void LeaderClient::Cancel() {
  std::lock_guard lock(mutex_);
  cancelled_ = true;
  for (Running* running : running_) running->context.TryCancel();
  wake_.notify_all();
}

bool LeaderClient::Pause(std::chrono::nanoseconds pause) {
  std::unique_lock lock(mutex_);
  return !wake_.wait_for(lock, pause, [this] { return cancelled_; });
}

}  // namespace terrane::rpc
