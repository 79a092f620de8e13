#include "simulation/system_proxy.h"

#include <algorithm>
#include <utility>

#include "common/limits/feature_level.h"
#include "net/frames/errors.h"
#include "net/rpc/status.h"
#include "proxy/global/entry_work.h"
#include "simulation/system.h"

namespace terrane::simulation {

namespace {

constexpr Time kRefreshTimeout = 2s;

bool IsStepOfCommit(uint16_t method) {
  return method == frames::kMethodOf<v1::ShardCommitRequest> || method == frames::kMethodOf<v1::ShardPrepareRequest> ||
         method == frames::kMethodOf<v1::ShardResolveRequest>;
}

// Once in some seeds, no commit arrives until the shards with locks have stopped waiting. A single late commit would rarely
// succeed: its repetition would decide in time, or another transaction would change its documents.
Time HoldCommit(SimulatedSystem& system, const v1::ShardCommitRequest& commit) {
  World& world = system.world;
  if (system.faults && system.commits_held_until == Time(0) && commit.outcome().has_prepared() &&
      world.Chance(system.commit_fault_permille * 2)) {
    system.commits_held_until = world.now() + world.Between(2200ms, 3000ms);
    world.Probe("commit held until the other shards give up");
  }
  return std::max(Time(0), system.commits_held_until - world.now());
}

void DeliverCommit(ShardReplica* replica, uint16_t method, const Message& request, Time timeout,
                   ShardReplica::Reply<Message> reply) {
  SimulatedSystem& system = replica->system();
  Time delay{0};
  // If one of several chunks moves meanwhile, the repetition is refused although the first attempt may have committed.
  const auto* const commit = dynamic_cast<const v1::ShardCommitRequest*>(request.get());
  const bool several = commit != nullptr && commit->parts_size() > 1;
  if (system.faults && system.world.Chance(system.commit_fault_permille * (several ? 8 : 1))) {
    system.world.Probe("commit delayed, or its answer lost");
    if (system.world.Chance(400)) {
      delay = system.world.Between(5ms, system.world.Chance(700) ? 1500ms : 3000ms);
    } else {
      reply = [](const absl::StatusOr<Message>&) {};
    }
  }
  if (commit != nullptr) delay += HoldCommit(system, *commit);
  replica->After(delay, [=] { replica->Serve(method, *request, timeout, reply); });
}

// An answer as it travels, with the time in its header.
struct TimedAnswer {
  absl::StatusOr<Message> message;
  uint64_t time = 0;
};

}  // namespace

// A request to a replica. The product has one peer for each connection; here each request has its own, so that requests
// can be cancelled in an order that does not depend on addresses in memory.
class Proxy::Attempt final : public frames::Peer, public std::enable_shared_from_this<Proxy::Attempt> {
 public:
  Attempt(Proxy* proxy, ShardReplica* replica, uint64_t number) : proxy_(*proxy), replica_(*replica), number_(number) {}

  bool gone() const override { return false; }
  void Run(std::function<void()> task) override { proxy_.Cancel(number_, std::move(task)); }
  void Leave() { EndAll(frames::Broken()); }

 private:
  void Begin(uint32_t call, uint16_t method, const google::protobuf::MessageLite& request,
             MonotonicTime deadline) override {
    // The proxy may change it before it arrives.
    const Message sent(request.New());
    sent->CheckTypeAndMergeFrom(request);
    const Time timeout = deadline - proxy_.Now();
    const bool has_times = proxy_.world().options().CarriesTimes();
    const uint64_t time = has_times ? proxy_.hybrid_->Latest() : 0;
    const auto serve = [&replica = replica_, method, sent, timeout, has_times, time,
                        arrived = std::make_shared<bool>()](const ShardReplica::Reply<TimedAnswer>& send) {
      replica.hybrid().ObserveForeign(time);
      const auto reply = [&replica, has_times, send](const absl::StatusOr<Message>& answer) {
        send(TimedAnswer{answer, has_times ? replica.hybrid().Latest() : 0});
      };
      if (!IsStepOfCommit(method)) return replica.Serve(method, *sent, timeout, reply);
      // The proxy takes the refusal of its only attempt as final. It may, because TCP delivers nothing twice.
      if (!std::exchange(*arrived, true)) DeliverCommit(&replica, method, sent, timeout, reply);
    };
    const Time stall = proxy_.stalled_until_[replica_.shard()] - proxy_.world().now();
    proxy_.world().Call<TimedAnswer>(
        &proxy_, &replica_, "request", timeout,
        [&replica = replica_, serve, stall](const ShardReplica::Reply<TimedAnswer>& send) {
          stall > Time(0) ? replica.After(stall, [serve, send] { serve(send); }) : serve(send);
        },
        [self = shared_from_this(), call](const absl::StatusOr<TimedAnswer>& timed) {
          if (timed.ok()) self->proxy_.hybrid_->ObserveForeign(timed->time);
          const absl::StatusOr<Message> answer = timed.ok() ? timed->message : timed.status();
          self->proxy_.attempts_.erase(self->number_);
          self->proxy_.Answer(
              [&] { self->End(call, answer.status(), {.message = answer.ok() ? answer->get() : nullptr}); },
              answer.status());
        });
  }
  void Abandon(uint32_t) override {}
  void WakeAt(MonotonicTime) override {}  // World::Call ends at the deadline

  Proxy& proxy_;
  ShardReplica& replica_;
  const uint64_t number_;
};

// The stream of a find or a pipeline. The client takes each page a little later.
template <typename Request>
class Proxy::Pages final : public proxy::FindStream {
 public:
  Pages(Proxy* proxy, const Request& request, Time timeout, PagesDone done)
      : request_(request), proxy_(*proxy), call_(proxy->Now() + timeout, std::nullopt, proxy), done_(std::move(done)) {}
  const Request* request() const { return &request_; }
  const frames::Call& call() const { return call_; }

  void Write(proxy::FoundPage page) override { pages_.push_back(std::move(page)); }
  Task<> AwaitRoom() override {
    const Time delay = proxy_.world().Between(0ms, 2ms);
    co_return co_await Callback([&](auto then) { proxy_.timer_->After(delay, [then] { then(absl::OkStatus()); }); });
  }
  void Finish(absl::Status status) {
    const PagesDone done = std::exchange(done_, nullptr);
    if (!done || !proxy_.alive()) return;
    status.ok() ? done(std::move(pages_)) : done(std::move(status));
  }

 private:
  const Request request_;
  Proxy& proxy_;
  const frames::Call call_;
  std::vector<proxy::FoundPage> pages_;
  PagesDone done_;
};

Proxy::Proxy(SimulatedSystem* system, std::string name) : Process(&system->world, std::move(name)), system_(*system) {}

void Proxy::OnBoot() {
  hybrid_ = std::make_unique<HybridClock>(this);
  executor_ = std::make_unique<SimulatedExecutor>(this);
  timer_ = std::make_unique<SimulatedTimer>(this);
  host_ = std::make_unique<proxy::ProxyHost>(proxy::ProxyHost::Options{
      .holds = {.time = std::chrono::milliseconds(2500)},
      .channels = {},
      .clock = this,
      .hybrid = world().options().CarriesTimes() ? hybrid_.get() : nullptr,
      .executor = executor_.get(),
      .timer = timer_.get(),
      .random = &world().random(),
      .transaction_sizes = system_.transaction_sizes,
  });
  host_->Start(this, this);
  methods_ = {};
  host_->documents()->AddTo(&methods_);
  host_->transaction_handlers()->AddTo(&methods_);
  refreshing_ = false;
  std::vector<std::string> endpoints;
  for (const auto& node : system_.meta_nodes) endpoints.push_back(node->name());
  metadata_.SetEndpoints(std::move(endpoints));
  Subscribe();
}

// All requests end, though no client gets the answers, in the order of ProxyServer::Stop.
void Proxy::OnKill() {
  host_->Interrupt();
  for (const auto& cursor : std::exchange(cursors_, {})) {
    if (const auto open = cursor.lock()) open->Close();
  }
  RunCancels();
  for (const auto& [number, attempt] : std::exchange(attempts_, {})) {
    if (const auto running = attempt.lock()) running->Leave();
  }
  for (const auto& then : std::exchange(refreshes_, {})) then(absl::CancelledError("the proxy is dead"));
  timer_->Stop();
  executor_->Stop();
  cancels_.clear();
  host_.reset();
}

void Proxy::Serve(uint16_t method, const google::protobuf::MessageLite& request, Time timeout,
                  std::function<void(absl::StatusOr<Message>)> reply) {
  Answer(
      [&] {
        simulation::Serve(*this, methods_, method, request, timeout,
                          [this, reply = std::move(reply)](const absl::StatusOr<Message>& answer) {
                            if (!alive()) return;
                            if (rpc::ReasonOf(answer.status()) == v1::ErrorDetail::HOLD_EXPIRED) {
                              world().Probe("hold expired");
                            }
                            reply(answer);
                          });
      },
      absl::OkStatus());
}

void Proxy::Find(const v1::FindRequest& request, Time timeout,
                 std::function<void(absl::StatusOr<std::vector<std::string>>)> reply) {
  Stream(request, timeout, [reply = std::move(reply)](const absl::StatusOr<std::vector<proxy::FoundPage>>& pages) {
    if (!pages.ok()) return reply(pages.status());
    std::vector<std::string> documents;
    for (const proxy::FoundPage& page : *pages) {
      for (const std::string_view document : page.documents) documents.emplace_back(document);
    }
    reply(std::move(documents));
  });
}

void Proxy::Stream(const v1::FindRequest& request, Time timeout, PagesDone reply) {
  auto pages = std::make_shared<Pages<v1::FindRequest>>(this, request, timeout, std::move(reply));
  host_->documents()->Find(pages->call(), pages->request(), pages.get(),
                           [pages](absl::Status end) { pages->Finish(std::move(end)); });
}

void Proxy::Stream(const v1::AggregateRequest& request, Time timeout, PagesDone reply) {
  auto pages = std::make_shared<Pages<v1::AggregateRequest>>(this, request, timeout, std::move(reply));
  host_->documents()->Aggregate(pages->call(), pages->request(), pages.get(),
                                [pages](absl::Status end) { pages->Finish(std::move(end)); });
}

std::shared_ptr<SimulatedCursor> Proxy::OpenCursor(const v1::FindRequest& request, proxy::Demand demand,
                                                   std::chrono::milliseconds timeout, SimulatedCursor::Reply reply) {
  demand.memory = &cursor_memory_;
  auto cursor = std::make_shared<SimulatedCursor>(this, request, demand, timeout, std::move(reply));
  cursors_.push_back(cursor);
  host_->documents()->Find(cursor->call(), cursor->request(), cursor.get(),
                           [cursor](absl::Status end) { cursor->Finish(std::move(end)); });
  return cursor;
}

void Proxy::DoEntryWork(const v1::EntryWork& work, std::function<void(v1::EntryReport)> reply) {
  const auto kept = std::make_shared<const v1::EntryWork>(work);
  WhenEnded(proxy::DoEntryWork(host_->statements(), *kept, Now() + 20ms),
            [kept, reply = std::move(reply)](v1::EntryReport report) { reply(std::move(report)); });
}

uint64_t Proxy::SnapshotOf(const v1::RetryId& transaction) {
  const auto found = host_->transactions()->Find(transaction);
  return found.ok() ? (*found)->time() : 0;
}

// Counts what the proxy makes of an answer.
void Proxy::Answer(const std::function<void()>& answer, const absl::Status& status) {
  const size_t held = host_->holds()->held_requests();
  const auto map = host_->table()->Get();
  answer();
  const bool holds = host_->holds()->held_requests() > held;
  if (holds) world().Probe("proxy held a request");
  if (status.ok()) return;
  if (!holds && rpc::ReasonOf(status) == v1::ErrorDetail::CHUNK_FENCED) {
    world().Probe("refusal by a fence that is over");
  }
  if (host_->table()->Get() != map) world().Probe("route learned from a refusal");
}

// ---- requests to shards ---------------------------------------------------------------------------------------------

std::shared_ptr<frames::Peer> Proxy::Find(const std::string& endpoint) {
  auto attempt = std::make_shared<Attempt>(this, system_.FindReplica(endpoint), ++last_attempt_);
  attempts_.emplace(last_attempt_, attempt);
  return attempt;
}

// The proxy cancels its requests in the order of their addresses, which differs from run to run.
void Proxy::Cancel(uint64_t attempt, std::function<void()> task) {
  if (cancels_.empty()) After(Time(0), [this] { RunCancels(); });
  cancels_.emplace(attempt, std::move(task));
}

void Proxy::RunCancels() {
  for (const auto& [attempt, task] : std::exchange(cancels_, {})) task();
}

// ---- routes ---------------------------------------------------------------------------------------------------------

// A stream may break without a word, so it is begun again now and then.
void Proxy::Subscribe() {
  After(world().Between(300ms, 1500ms), [this] { Subscribe(); });
  MetaNode* node = system_.FindMeta(metadata_.Current());
  stream_ = ++system_.next_stream;
  expected_ = 1;
  const uint64_t from = host_->table()->Get()->revision().value();
  world().Send(this, node, "watch", [node, self = this, stream = stream_, from] { node->Watch(self, stream, from); });
}

void Proxy::OnWatchEvent(uint64_t stream, uint64_t number, const v1::WatchEvent& event) {
  if (stream != stream_ || number != expected_) return;  // broken: the next subscription repairs it
  ++expected_;
  Apply(event);
}

void Proxy::Apply(v1::WatchEvent event) {
  // Proxies learn of an upgrade at different times, so a write may be repeated by the other method.
  if (world().Chance(300)) event.set_feature_level(std::max(event.feature_level(), kVersion02Level));
  const size_t held = host_->holds()->held_requests();
  const auto before = host_->table()->Get();
  host_->table()->Apply(event);
  if (host_->holds()->held_requests() == held) return;
  const auto after = host_->table()->Get();
  bool committed = false;
  for (const std::string& key : system_.ledger.Keys()) {
    const routing::ChunkRoute* old = before->Find(CollectionId(system_.collection), key);
    const routing::ChunkRoute* now = after->Find(CollectionId(system_.collection), key);
    committed = committed || (old != nullptr && now != nullptr && old->copy != now->copy);
  }
  world().Probe(committed ? "proxy held and released by a commit" : "proxy held and released by the end of an attempt");
}

void Proxy::Refresh(MonotonicTime deadline, std::function<void(absl::Status)> then) {
  if (!alive()) return then(absl::CancelledError("the proxy is dead"));
  auto waiting = std::make_shared<std::function<void(absl::Status)>>(std::move(then));
  const auto answer = [waiting](const absl::Status& status) {
    if (*waiting) std::exchange(*waiting, nullptr)(status);
  };
  const Timer::Id id =
      timer_->After(deadline - Now(), [answer] { answer(absl::DeadlineExceededError("no answer in time")); });
  refreshes_.push_back([this, id, answer](const absl::Status& status) {
    timer_->Cancel(id);
    answer(status);
  });
  if (!refreshing_) BeginRefresh();
}

void Proxy::RefreshIfIdle() {
  if (refreshing_ || !refreshes_.empty()) return;
  refreshes_.push_back([](const absl::Status&) {});
  BeginRefresh();
}

void Proxy::BeginRefresh() {
  refreshing_ = true;
  AskForRoutes(Now() + kRefreshTimeout, [this, waiting = std::exchange(refreshes_, {})](const absl::Status& status) {
    refreshing_ = false;
    for (const auto& then : waiting) then(status);
    if (!refreshing_ && !refreshes_.empty()) BeginRefresh();
  });
}

// Asks one node after another, as rpc::LeaderClient.
void Proxy::AskForRoutes(MonotonicTime deadline, std::function<void(absl::Status)> then) {
  const std::string endpoint = metadata_.Current();
  MetaNode* node = system_.FindMeta(endpoint);
  world().Call<v1::WatchEvent>(
      this, node, "get routes", deadline - Now(), [node](auto reply) { node->GetRoutes(std::move(reply)); },
      [this, endpoint, deadline, then = std::move(then)](const absl::StatusOr<v1::WatchEvent>& event) {
        if (event.ok()) {
          metadata_.Learn(endpoint);
          Apply(*event);
          return then(absl::OkStatus());
        }
        const bool named = metadata_.Failed(endpoint, event.status());
        const Time pause = named ? Time(0) : world().Between(5ms, 100ms);
        if (Now() + pause >= deadline) return then(event.status());
        After(pause, [this, deadline, then] { AskForRoutes(deadline, then); });
      });
}

}  // namespace terrane::simulation
