// Sends a call to one proxy after the other until its deadline. All retries of the client are decided here. Internal to
// src/client.
#pragma once

#include <grpcpp/grpcpp.h>

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "client/client.h"
#include "client/login.h"
#include "common/base/clock.h"
#include "common/base/hybrid_clock.h"
#include "common/runtime/timer.h"
#include "net/frames/blocking_client.h"
#include "net/frames/methods.h"
#include "net/rpc/channel.h"
#include "net/rpc/longest_wait.h"
#include "net/rpc/retry_id_lifetime.h"
#include "net/rpc/retry_policy.h"
#include "net/rpc/status.h"
#include "net/rpc/unary.h"

namespace terrane::client {

// Whether a request may be repeated if its outcome is unknown. It may if it only reads, or if it carries a RetryId or
// request_id.
enum class Repeat {
  kNever,
  kWhenUnavailable,
  // May be repeated, and takes little time. So while there is another proxy, an attempt gets only half of the remaining
  // time. A paused or disconnected proxy then causes a delay but no error.
  kWhenSilent,
};

// The error of a call that this client has not cancelled. A proxy that shuts down cancels its calls; another one can
// answer them.
inline absl::Status ErrorOfProxy(absl::Status status) {
  if (!absl::IsCancelled(status)) return status;
  return Unavailable("the proxy has ended the call, perhaps because it is shutting down: ", MessageOf(status));
}

inline rpc::TlsFiles TlsOf(const Options& options) {
  return {.certificate = options.tls_certificate_file, .key = options.tls_key_file, .ca = options.tls_ca_file};
}

// Cancels a call when `cancelled` returns true. Neither the context nor `cancelled` is used after the destructor.
class CancelWatch {
 public:
  CancelWatch(Timer* timer, grpc::ClientContext* context, const std::function<bool()>& cancelled);
  ~CancelWatch();
  // Whether it has cancelled the call.
  bool has_cancelled() const {
    std::lock_guard lock(state_->mutex);
    return state_->has_cancelled;
  }
  CancelWatch(const CancelWatch&) = delete;
  CancelWatch& operator=(const CancelWatch&) = delete;

 private:
  struct State {
    std::mutex mutex;
    grpc::ClientContext* context;  // null: the call is over
    const std::function<bool()>* cancelled;
    bool has_cancelled = false;
  };
  static void Look(Timer* timer, const std::shared_ptr<State>& state);
  const std::shared_ptr<State> state_ = std::make_shared<State>();
};

// Thread-safe.
class Caller {
 public:
  explicit Caller(const Options& options);

  std::chrono::milliseconds DeadlineOf(const CallOptions& options) const {
    return rpc::BoundedWait(options.deadline.value_or(deadline_));
  }
  // Returns the proxy for the next call. This is the same one as before, unless it has not answered or NextProxy was
  // called for it. If there are several proxies, looks for a connected one, until `deadline` at the latest. Logs in
  // there if that is due.
  size_t ChooseProxy(MonotonicTime deadline);
  std::shared_ptr<grpc::Channel> Channel(size_t proxy) const { return Of(proxy).channel; }
  size_t CurrentProxy() const { return current_.load(std::memory_order_relaxed); }
  size_t proxies() const { return proxies_.size(); }
  void NextProxy(size_t lost) { current_.compare_exchange_strong(lost, lost + 1); }

  // Until when the next attempt may last, if `late` attempts have run out of time before it. See Repeat::kWhenSilent.
  MonotonicTime AttemptEnd(MonotonicTime deadline, size_t late) const {
    const MonotonicTime now = Clock::System()->Now();
    return late + 1 < proxies_.size() ? now + (deadline - now) / 2 : deadline;
  }

  // Calls `method` of a stub of `Service`, and repeats the call while that helps and the deadline allows it. `received`
  // is for writes: it is set when a proxy may have received the request. After that the request is repeated only while
  // its RetryId protects it.
  template <typename Service, typename Request, typename Response>
  absl::StatusOr<Response> Call(grpc::Status (Service::Stub::*method)(grpc::ClientContext*, const Request&, Response*),
                                const Request& request, const CallOptions& options,
                                Repeat repeat = Repeat::kWhenUnavailable, bool* received = nullptr);

  // The same for a call that `by_grpc` makes. `in_frame` is as CallInFrame; null: the call has no frame.
  using InFrame = std::function<std::optional<absl::Status>(size_t proxy, MonotonicTime end, bool* cancelled)>;
  using ByGrpc = std::function<grpc::Status(const std::shared_ptr<grpc::Channel>&, grpc::ClientContext*)>;
  absl::Status Send(const InFrame& in_frame, const ByGrpc& by_grpc, const CallOptions& options, Repeat repeat,
                    bool* received = nullptr);

  // For the timeouts of streams and for cancellation. Created on first use.
  Timer* timer();
  // Counts what the proxy has sent again for this finished call.
  void NoteResent(const grpc::ClientContext& context);
  int64_t retries() const { return retries_.load(std::memory_order_relaxed); }

 private:
  friend class Attempts;

  struct Proxy {
    std::string endpoint;
    std::shared_ptr<grpc::Channel> channel;
    std::unique_ptr<frames::BlockingClient> frames;  // null: the TLS files cannot be used
    bool answered = false;                           // at any time
    std::optional<MonotonicTime> examined;           // when rpc::Diagnose has last examined it
    absl::Status hopeless;                           // the error that it found, if waiting does not help; else OK
  };
  const Proxy& Of(size_t proxy) const { return *proxies_[proxy % proxies_.size()]; }

  // Sends the request in a frame. nullopt: nothing was sent, so gRPC has to do it.
  template <typename Request, typename Response>
  std::optional<absl::Status> CallInFrame(size_t proxy, const Request& request, Response* response, MonotonicTime end,
                                          const CallOptions& options, bool* cancelled);

  // Returns the status to show to the application. If the proxy has not answered, adds its name and the cause, and
  // selects another proxy for later calls.
  absl::Status NoteStatus(const absl::Status& status, size_t proxy);
  // If waiting does not help with any proxy, the error of the first. Otherwise OK.
  absl::Status Hopeless();

  const std::chrono::milliseconds deadline_;
  const std::optional<std::chrono::milliseconds> absent_patience_;
  const rpc::TlsFiles tls_;
  const std::shared_ptr<Login> login_;  // null: the client has no user
  // Of the answers so far. With it a write gets a later time than all that this client has seen, at any proxy. It
  // takes any time: the cluster's may be ahead of this machine's, and proxies check what they get.
  HybridClock hybrid_{Clock::System(), std::chrono::years(1000)};
  std::vector<std::unique_ptr<Proxy>> proxies_;
  std::mutex mutex_;  // guards the changing fields of proxies_
  std::once_flag timer_made_;
  std::unique_ptr<Timer> timer_;
  std::atomic<size_t> current_{0};
  std::atomic<int64_t> retries_{0};
};

// The attempts of one call. Not thread-safe.
class Attempts {
 public:
  explicit Attempts(Caller* caller) : caller_(*caller), began_(Clock::System()->Now()) {}

  // Takes the error of an attempt. Returns true, after a pause, if it is time for another attempt. Otherwise error() is
  // the result of the call.
  //   repeatable  the request may be sent again although its outcome is unknown
  //   timed_out   the attempt had only a part of the remaining time
  bool Again(const absl::Status& answer, size_t proxy, MonotonicTime deadline, bool repeatable, bool timed_out);
  const absl::Status& error() const { return error_; }

 private:
  // Adds the number of attempts to `status`, unless it is an error that is not retried. If the last attempt only ran
  // out of time, uses the error of an earlier attempt, because that says more.
  absl::Status GivenUp(const absl::Status& status) const;

  Caller& caller_;
  const MonotonicTime began_;
  rpc::Backoff backoff_;
  absl::Status unavailable_;  // the last one
  bool absent_ = true;        // so far every attempt was refused because the process is not running
  absl::Status error_;
};

template <typename Request, typename Response>
std::optional<absl::Status> Caller::CallInFrame(size_t proxy, const Request& request, Response* response,
                                                MonotonicTime end, const CallOptions& options, bool* cancelled) {
  if constexpr (frames::kMethodOf<Request> == 0) return std::nullopt;
  frames::BlockingClient* const frames = Of(proxy).frames.get();
  if (frames == nullptr) return std::nullopt;
  std::optional<frames::BlockingClient::Answer> answer =
      frames->Call(frames::kMethodOf<Request>, request, response,
                   {end, &options.cancelled, login_ == nullptr ? nullptr : login_->token()});
  if (!answer) return std::nullopt;
  *cancelled = answer->cancelled;
  retries_ += answer->resent;
  return std::move(answer->status);
}

template <typename Service, typename Request, typename Response>
absl::StatusOr<Response> Caller::Call(grpc::Status (Service::Stub::*method)(grpc::ClientContext*, const Request&,
                                                                            Response*),
                                      const Request& request, const CallOptions& options, Repeat repeat,
                                      bool* received) {
  Response response;
  const auto in_frame = [&](size_t proxy, MonotonicTime end, bool* cancelled) {
    return CallInFrame(proxy, request, &response, end, options, cancelled);
  };
  const auto by_grpc = [&](const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context) {
    const std::unique_ptr<typename Service::Stub> stub = Service::NewStub(channel);
    return (stub.get()->*method)(context, request, &response);
  };
  TERRANE_RETURN_IF_ERROR(Send(std::cref(in_frame), std::cref(by_grpc), options, repeat, received));
  return response;
}

}  // namespace terrane::client
