#include "proxy/changes/change_watch.h"

#include <algorithm>
#include <random>
#include <utility>

#include "net/rpc/leader_client.h"
#include "proxy/route/shard_links.h"
#include "terrane/v1/changes.stubs.h"

namespace terrane::proxy {
namespace {

constexpr std::chrono::seconds kLongestWatch(30);
// After this time the streams read for themselves, with their own patience.
constexpr std::chrono::milliseconds kTimeToCloseAtSource(500);

uint64_t NewCallerId() {
  std::random_device random;
  return std::uniform_int_distribution<uint64_t>()(random);
}

}  // namespace

struct ChangeWatch::Call {
  std::string source;
  std::string endpoint;
  v1::WatchChangesRequest request;
  v1::WatchChangesResponse response;
  grpc::ClientContext context;
  std::unique_ptr<v1::ChangeSources::Stub> catalog;
  std::unique_ptr<v1::ShardChanges::Stub> shard;
};

ChangeWatch::ChangeWatch(rpc::LeaderClient* metadata, ShardLinks* links, HybridClock* hybrid, Timer* timer)
    : metadata_(*metadata), links_(*links), hybrid_(*hybrid), timer_(*timer), caller_(NewCallerId()) {}

void ChangeWatch::Locked(const std::function<void(Actions*)>& step) {
  Actions actions;
  {
    const MutexLock lock(mutex_);
    quiet_.ForgetUnused(Clock::System()->Now());
    step(&actions);
  }
  for (const auto& action : actions) action();
}

void ChangeWatch::NoteQuiet(const std::string& scope, const v1::ChangeSourcesResponse& sources, uint64_t since,
                            uint64_t until) {
  Locked([&](Actions* actions) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    if (!quiet_.Add(scope, sources, since, until, Clock::System()->Now())) return;
    for (const std::string& shard : sources.shards()) sources_[shard].waiting = nullptr;
    EndWaits(scope, until, actions);  // they stand in an earlier span
  });
}

bool ChangeWatch::Await(const std::string& scope, uint64_t from, std::chrono::nanoseconds limit,
                        std::function<void(News)> then) {
  uint64_t id = 0;
  Locked([&](Actions* actions) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    const QuietScopes::Span* const span = interrupted_ ? nullptr : quiet_.Find(scope, from, Clock::System()->Now());
    if (span == nullptr) return;
    for (const auto& [source, closed] : span->closed) {
      std::shared_ptr<Call>& waiting = sources_[source].waiting;
      if (waiting == nullptr || waiting->endpoint != LeaderOf(source)) waiting = Ask(source, 0, actions);
    }
    id = ++last_waiter_;
    waiters_[scope][id] = {.from = from, .began = hybrid_.Next(), .then = std::move(then)};
  });
  if (id == 0) return false;
  timer_.After(limit, [this, scope, id] {
    Locked([&](Actions* actions) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
      const auto all = waiters_.find(scope);
      if (all == waiters_.end() || !all->second.contains(id)) return;
      Waiter& waiter = all->second[id];
      waiter.is_due = true;
      if (Review(scope, &waiter, actions)) all->second.erase(id);
      if (all->second.empty()) waiters_.erase(all);
    });
  });
  return true;
}

bool ChangeWatch::Review(const std::string& scope, Waiter* waiter, Actions* actions) {
  const QuietScopes::Span* const span = quiet_.Find(scope, waiter->from, Clock::System()->Now());
  if (span == nullptr || span->Until() >= waiter->began) {
    const News news = span == nullptr ? News() : News{News::Kind::kQuiet, span->Until()};
    actions->emplace_back([then = std::move(waiter->then), news] { then(news); });
    return true;
  }
  for (const auto& [source, closed] : span->closed) {
    bool& is_closing = sources_[source].is_closing;
    if (closed < waiter->began && !is_closing) is_closing = Ask(source, hybrid_.Next(), actions) != nullptr;
  }
  return false;
}

void ChangeWatch::ReviewAll(Actions* actions) {
  for (auto all = waiters_.begin(); all != waiters_.end();) {
    Waiters& waiters = all->second;
    for (auto one = waiters.begin(); one != waiters.end();)
      one = one->second.is_due && Review(all->first, &one->second, actions) ? waiters.erase(one) : std::next(one);
    all = waiters.empty() ? waiters_.erase(all) : std::next(all);
  }
}

void ChangeWatch::EndWaits(const std::string& scope, uint64_t change, Actions* actions) {
  const auto all = waiters_.extract(scope);
  if (all.empty()) return;
  for (auto& [id, waiter] : all.mapped()) {
    const News news = change == 0 ? News() : News{News::Kind::kChanged, std::max(change, waiter.began)};
    actions->emplace_back([then = std::move(waiter.then), news] { then(news); });
  }
}

std::string ChangeWatch::LeaderOf(const std::string& source) const {
  return source == kCatalogSource ? metadata_.tracker().Current() : links_.For(source)->Leader();
}

std::shared_ptr<ChangeWatch::Call> ChangeWatch::Ask(const std::string& source, uint64_t until, Actions* actions) {
  std::optional<v1::WatchChangesRequest> question = quiet_.Question(source, until);
  if (!question || interrupted_) return nullptr;
  auto call = std::make_shared<Call>();
  call->source = source;
  call->endpoint = LeaderOf(source);
  call->request = *std::move(question);
  call->request.set_caller(caller_);
  call->context.set_deadline(std::chrono::system_clock::now() + (until == 0 ? kLongestWatch : kTimeToCloseAtSource));
  calls_.insert(call);
  actions->emplace_back([this, call] { Send(call); });
  return call;
}

void ChangeWatch::Send(const std::shared_ptr<Call>& call) {
  // The call must be gone when Stop returns, because gRPC's threads cannot destroy the last channel.
  const auto ended = [this, held = std::weak_ptr(call)](const absl::Status& status) {
    Locked([&](Actions* actions) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { TakeAnswer(held.lock(), status, actions); });
    const MutexLock lock(mutex_);
    calls_.erase(held.lock());
    call_ended_.notify_all();
  };
  if (call->endpoint.empty()) return ended(Unavailable("this proxy does not know the address yet"));
  const auto answered = [ended](const grpc::Status& status) { ended(rpc::FromGrpc(status)); };
  const std::shared_ptr<grpc::Channel> channel = metadata_.pool()->Get(call->endpoint, call->source);
  if (call->source == kCatalogSource) {
    call->catalog = v1::ChangeSources::NewStub(channel);
    call->catalog->async()->Watch(&call->context, &call->request, &call->response, answered);
  } else {
    call->shard = v1::ShardChanges::NewStub(channel);
    call->shard->async()->Watch(&call->context, &call->request, &call->response, answered);
  }
}

void ChangeWatch::TakeAnswer(const std::shared_ptr<Call>& call, const absl::Status& status, Actions* actions) {
  Source& source = sources_[call->source];
  const bool closes = call->request.until() != 0;
  const bool was_waiting = !closes && (source.waiting == call || source.waiting == nullptr);
  QuietScopes::Ended ended;
  if (status.ok()) {
    ended = quiet_.TakeAnswer(call->source, call->request, call->response);
  } else if (closes || (was_waiting && !absl::IsDeadlineExceeded(status))) {
    ended = quiet_.TakeFailure(call->source);
  }
  for (const auto& [scope, change] : ended) EndWaits(scope, change, actions);
  if (was_waiting) source.waiting = Ask(call->source, 0, actions);
  if (!closes) return;
  source.is_closing = false;
  ReviewAll(actions);
}

void ChangeWatch::Interrupt() {
  Locked([this](Actions* actions) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    interrupted_ = true;
    while (!waiters_.empty()) EndWaits(std::string(waiters_.begin()->first), 0, actions);
    for (const std::shared_ptr<Call>& call : calls_) actions->emplace_back([call] { call->context.TryCancel(); });
  });
}

void ChangeWatch::Stop() {
  Interrupt();
  MutexLock lock(mutex_);
  call_ended_.wait(lock, [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return calls_.empty(); });
  sources_.clear();
}

}  // namespace terrane::proxy
