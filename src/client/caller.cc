#include "client/caller.h"

#include <thread>

#include "absl/strings/numbers.h"
#include "common/base/endpoint.h"
#include "net/rpc/address_map.h"
#include "net/rpc/diagnosis.h"

namespace terrane::client {
namespace {

constexpr std::chrono::milliseconds kLookForCancel{100};

// How often a proxy that has never answered is examined, and how long that may take if the proxy does not answer.
constexpr std::chrono::seconds kExamination(1);

// Whether the request has certainly had no effect, so that even one without a RetryId can be sent again.
bool WasNotBegun(const absl::Status& status) {
  return rpc::NothingWasSent(status) || absl::IsUnauthenticated(status) ||
         rpc::ReasonOf(status) == v1::ErrorDetail::OVERLOADED;
}

}  // namespace

CancelWatch::CancelWatch(Timer* timer, grpc::ClientContext* context, const std::function<bool()>& cancelled) {
  state_->context = context;
  state_->cancelled = &cancelled;
  Look(timer, state_);
}

CancelWatch::~CancelWatch() {
  std::lock_guard lock(state_->mutex);
  state_->context = nullptr;
}

void CancelWatch::Look(Timer* timer, const std::shared_ptr<State>& state) {
  {
    std::lock_guard lock(state->mutex);
    if (state->context == nullptr) return;
    if ((*state->cancelled)()) {
      state->has_cancelled = true;
      return state->context->TryCancel();
    }
  }
  timer->After(kLookForCancel, [timer, state] { Look(timer, state); });
}

Caller::Caller(const Options& options)
    : deadline_(options.deadline),
      absent_patience_(options.absent_patience),
      tls_(TlsOf(options)),
      login_(options.user.empty() ? nullptr : std::make_shared<Login>(options.user, options.password)) {
  rpc::ChannelOptions channel_options;
  channel_options.tls = tls_;
  channel_options.reads_always = false;
  channel_options.hybrid_clock = &hybrid_;
  channel_options.add_headers = [login = login_, is_node = options.is_node, own = options.token](auto* headers) {
    if (!own.empty()) headers->emplace(rpc::kAuthorizationKey, StrCat(rpc::kBearer, own));
    if (is_node) headers->emplace(rpc::kNodeKey, "1");
    if (const auto token = login == nullptr ? nullptr : login->token())
      headers->emplace(rpc::kAuthorizationKey, StrCat(rpc::kBearer, *token));
  };
  const absl::StatusOr<std::shared_ptr<const frames::Tls>> tls = rpc::TlsOfClient(tls_);
  for (const std::string& endpoint : options.proxies) {
    proxies_.push_back(std::make_unique<Proxy>());
    proxies_.back()->endpoint = endpoint;
    proxies_.back()->channel = rpc::MakeChannel(endpoint, channel_options);
    if (!tls.ok()) continue;  // gRPC says what is wrong
    proxies_.back()->frames = std::make_unique<frames::BlockingClient>(frames::BlockingClient::Options{
        .address = rpc::MappedAddress(endpoint), .host = HostOf(endpoint), .tls = *tls, .hybrid_clock = &hybrid_});
  }
}

size_t Caller::ChooseProxy(MonotonicTime deadline) {
  size_t proxy = current_.load(std::memory_order_relaxed);
  for (size_t tried = 1; tried < proxies_.size(); ++tried) {
    grpc::Channel* const channel = Of(proxy).channel.get();
    if (channel->GetState(/*try_to_connect=*/true) == GRPC_CHANNEL_READY) break;
    rpc::AwaitConnection(channel, std::min(deadline, Clock::System()->Now() + rpc::kConnectPatience));
    if (channel->GetState(false) == GRPC_CHANNEL_READY) break;
    NextProxy(proxy);
    proxy = current_.load(std::memory_order_relaxed);
  }
  // A silent proxy must leave time for the next one.
  if (login_ != nullptr) login_->Renew(Of(proxy).channel.get(), AttemptEnd(deadline, 0));
  return proxy;
}

absl::Status Caller::Send(const InFrame& in_frame, const ByGrpc& by_grpc, const CallOptions& options, Repeat repeat,
                          bool* received) {
  const MonotonicTime begun = Clock::System()->Now();
  const MonotonicTime deadline = begun + DeadlineOf(options);
  Attempts attempts(this);
  size_t late = 0;
  while (true) {
    const size_t proxy = ChooseProxy(deadline);
    const MonotonicTime end = repeat == Repeat::kWhenSilent ? AttemptEnd(deadline, late) : deadline;
    bool cancelled_here = false;
    std::optional<absl::Status> answer = in_frame ? in_frame(proxy, end, &cancelled_here) : std::nullopt;
    if (!answer) {
      grpc::ClientContext context;
      context.set_deadline(rpc::SystemDeadline(end));
      std::optional<CancelWatch> watch;
      if (options.cancelled) watch.emplace(timer(), &context, options.cancelled);
      answer = rpc::FromGrpc(by_grpc(Channel(proxy), &context));
      cancelled_here = watch && watch->has_cancelled();
      watch.reset();
      NoteResent(context);
    }
    if (answer->ok()) return absl::OkStatus();
    const absl::Status status = cancelled_here ? *answer : ErrorOfProxy(*std::move(answer));
    if (received != nullptr && !WasNotBegun(status)) *received = true;
    const bool forgotten = received != nullptr && *received && Clock::System()->Now() - begun > rpc::kRetryIdProtects;
    const bool timed_out = absl::IsDeadlineExceeded(status) && end < deadline;
    if (attempts.Again(status, proxy, deadline, repeat != Repeat::kNever && !forgotten, timed_out)) {
      late += timed_out ? 1 : 0;
      continue;
    }
    // OVERLOADED would say that nothing has happened, but an earlier attempt may have been carried out.
    const bool unknown =
        received != nullptr && *received && rpc::ReasonOf(attempts.error()) == v1::ErrorDetail::OVERLOADED;
    return unknown ? rpc::WithReason(attempts.error(), v1::ErrorDetail::OUTCOME_UNKNOWN) : attempts.error();
  }
}

absl::Status Caller::NoteStatus(const absl::Status& status, size_t index) {
  Proxy& proxy = *proxies_[index % proxies_.size()];
  const std::string name = "proxy " + proxy.endpoint;
  if (absl::IsUnauthenticated(status) && login_ != nullptr) return login_->Explain(status);
  if (absl::IsUnimplemented(status) && status.message().empty()) {
    return absl::UnimplementedError(name + " does not know this request: it is not a proxy, or its version is too old");
  }
  const bool examine = !absl::IsDeadlineExceeded(status) && !rpc::NobodyListens(status);
  {
    std::lock_guard lock(mutex_);
    if (!rpc::NobodyAnswered(status)) {
      proxy.answered = true;
      return status;
    }
    NextProxy(index);
    const MonotonicTime now = Clock::System()->Now();
    if (proxy.answered || !examine || (proxy.examined && now < *proxy.examined + kExamination)) {
      return Annotate(proxy.hopeless.ok() ? status : proxy.hopeless, name);
    }
    proxy.examined = now;
  }
  const absl::Status found = rpc::Diagnose(proxy.endpoint, tls_, kExamination);
  std::lock_guard lock(mutex_);
  proxy.hopeless = absl::IsUnavailable(found) ? absl::OkStatus() : found;
  return Annotate(found.ok() ? status : found, name);
}

absl::Status Caller::Hopeless() {
  std::lock_guard lock(mutex_);
  for (const auto& proxy : proxies_) {
    if (proxy->answered || proxy->hopeless.ok()) return absl::OkStatus();
  }
  return Annotate(proxies_.front()->hopeless, "proxy " + proxies_.front()->endpoint);
}

Timer* Caller::timer() {
  std::call_once(timer_made_, [this] { timer_ = std::make_unique<Timer>(); });
  return timer_.get();
}

void Caller::NoteResent(const grpc::ClientContext& context) {
  const auto& trailers = context.GetServerTrailingMetadata();
  const auto found = trailers.find(rpc::kResentKey);
  if (found == trailers.end()) return;
  int64_t resent = 0;
  if (absl::SimpleAtoi(std::string(found->second.data(), found->second.size()), &resent)) retries_ += resent;
}

bool Attempts::Again(const absl::Status& answer, size_t proxy, MonotonicTime deadline, bool repeatable,
                     bool timed_out) {
  const absl::Status status = caller_.NoteStatus(answer, proxy);
  error_ = GivenUp(status);
  absent_ = absent_ && rpc::NobodyListens(answer);
  const bool helps =
      WasNotBegun(answer) ? !absl::IsUnauthenticated(status) : repeatable && (absl::IsUnavailable(answer) || timed_out);
  if (!helps) return false;
  if (const absl::Status hopeless = caller_.Hopeless(); !hopeless.ok()) {
    error_ = hopeless;
    return false;
  }
  if (!timed_out) unavailable_ = status;
  const MonotonicTime now = Clock::System()->Now();
  if (absent_ && caller_.absent_patience_ && now > began_ + *caller_.absent_patience_) return false;
  caller_.NextProxy(proxy);
  const auto pause = backoff_.Next(now, deadline);
  if (!pause) return false;
  caller_.retries_.fetch_add(1, std::memory_order_relaxed);
  // The pause of the retry policy. gRPC connects only while a thread waits for the channel.
  const std::shared_ptr<grpc::Channel> next = caller_.Channel(caller_.CurrentProxy());
  if (next->GetState(/*try_to_connect=*/true) != GRPC_CHANNEL_READY) {
    next->WaitForConnected(rpc::SystemDeadline(now + *pause));
    // An attempt that ran out of time while gRPC connects would leave open whether the request was sent.
    const MonotonicTime patience = std::min(deadline, Clock::System()->Now() + rpc::kConnectPatience);
    if (!rpc::AwaitConnection(next.get(), patience) && patience == deadline) return false;
  } else {
    std::this_thread::sleep_for(*pause);
  }
  return Clock::System()->Now() < deadline;
}

absl::Status Attempts::GivenUp(const absl::Status& status) const {
  const int attempts = backoff_.attempts() + 1;
  const bool silent = absl::IsDeadlineExceeded(status) && !unavailable_.ok();
  const absl::Status& telling = silent ? unavailable_ : status;
  if (attempts == 1 || !(absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status))) return status;
  absl::Status given_up(status.code(), StrCat(MessageOf(telling), " (given up after ", attempts, " attempts)"));
  const auto detail = rpc::DetailOf(telling);
  return detail ? rpc::WithDetail(given_up, *detail) : given_up;
}

}  // namespace terrane::client
