#include "cluster/access/operations.h"

#include <algorithm>
#include <utility>

#include "cluster/access/roles.h"
#include "cluster/workload/filter_shape.h"
#include "common/base/crc32c.h"
#include "common/base/random.h"
#include "common/base/status.h"
#include "common/base/units.h"
#include "common/runtime/logging.h"
#include "net/rpc/status.h"

namespace terrane::access {
namespace {

constexpr std::chrono::seconds kCancelledStatementsStay(5);

double MillisecondsIn(std::chrono::nanoseconds duration) {
  return static_cast<double>(duration / std::chrono::microseconds(100)) / 10;
}

Operations::Owner ReachOf(const Account& asking, Actions action) {
  return asking.grants.Allow({action}) ? std::nullopt : Operations::Owner(asking.user.name());
}

bool IsOwnedBy(Operations::Owner owner, const Operation& operation) {
  return !owner || *owner == operation.account->user.name();
}

absl::Status EndedBy(std::string_view cause) {
  return rpc::WithReason(FailedPrecondition(cause, "; what it has changed until then stays"),
                         v1::ErrorDetail::ENDED_BY_OPERATOR);
}

size_t IndexOfThisThread() {
  static std::atomic<size_t> threads{0};
  thread_local const size_t index = threads.fetch_add(1, std::memory_order_relaxed);
  return index;
}

}  // namespace

class Operations::Running final : public frames::Visit {
 public:
  Running(Operations* owner, Part* its_part, Operation its_operation, frames::Call* its_call)
      : part(*its_part),
        operation(std::move(its_operation)),
        call(*its_call),
        began(owner->clock_.Now()),
        owner_(*owner) {}
  ~Running() override {
    if (!ended_) owner_.End(this, absl::CancelledError("the request has no answer")).IgnoreError();
  }
  absl::Status End(absl::Status status) override {
    ended_ = true;
    return owner_.End(this, std::move(status));
  }
  void Cancel(absl::Status why) ABSL_EXCLUSIVE_LOCKS_REQUIRED(part.mutex) {
    if (!cancelled.ok()) return;
    cancelled = std::move(why);
    call.MarkCancelled();
    if (operation.interrupt) operation.interrupt();
  }

  Part& part;  // lists the request; the analysis cannot infer that, hence the calls of AssumeHeld
  const Operation operation;
  frames::Call& call;
  const MonotonicTime began;
  absl::Status cancelled ABSL_GUARDED_BY(part.mutex);
  mutable std::shared_ptr<const v1::QueryShape> continued;  // set: the call reads on in a cursor

 private:
  Operations& owner_;
  bool ended_ = false;
};

const Account* AccountOf(const frames::Call& call) {
  const auto* const running = dynamic_cast<const Operations::Running*>(call.visit());
  return running == nullptr ? nullptr : running->operation.account.get();
}

bool CallWrites(const frames::Call& call) {
  const auto* const running = dynamic_cast<const Operations::Running*>(call.visit());
  return running != nullptr && running->operation.writes;
}

std::shared_ptr<const v1::QueryShape> ShapeOfCall(const frames::Call& call) {
  const auto* const running = dynamic_cast<const Operations::Running*>(call.visit());
  if (running == nullptr || !running->operation.limited) return nullptr;
  return std::make_shared<const v1::QueryShape>(workload::ShapeOf(running->operation.query));
}

void ContinueQuery(const frames::Call& call, std::shared_ptr<const v1::QueryShape> shape) {
  if (const auto* const running = dynamic_cast<const Operations::Running*>(call.visit()))
    running->continued = std::move(shape);
}

absl::Status Overloaded(std::string_view why) {
  return rpc::WithReason(Unavailable("overloaded: ", why, "; try again after a pause"), v1::ErrorDetail::OVERLOADED);
}

// Ids have 52 bits, so that JavaScript, and with it mongosh, shows them exactly.
Operations::Operations(RequestLimits limits, const Clock* clock)
    : limits_(limits), clock_(*clock), next_id_((Random::SystemSeed() >> 13) + 1) {}

bool Operations::IsFull() const {
  return limits_.max_requests > 0 && running() >= limits_.max_requests;
}

bool Operations::QueueIsTooLong() const {
  const int64_t limit = queue_limit_.load(std::memory_order_relaxed);
  return limit > 0 && running() >= limit;
}

void Operations::EndInterval(MonotonicTime now) {
  if (!queue_mutex_.try_lock()) return;
  const MutexLock only_one(queue_mutex_, std::adopt_lock);
  if (now - interval_began_.load() < StandingQueue::kInterval) return;
  StandingQueue::Interval all{.length = now - interval_began_.exchange(now)};
  for (Part& part : parts_) {
    MutexLock lock(part.mutex);
    const StandingQueue::Interval own = std::exchange(part.interval, {});
    all.ended += own.ended;
    all.slow += own.slow;
    all.slow_time += own.slow_time;
  }
  queue_limit_ = queue_.Update(all, limits_.max_queue_time);
}

absl::Status Operations::TakeRoom(const Account& account) {
  if (IsFull()) return Overloaded(StrCat(limits_.max_requests, " requests are running at this proxy (max-requests)"));
  if (QueueIsTooLong()) return Overloaded(kQueueIsTooLong);
  const int64_t most = limits_.max_requests_per_user;
  if (most > 0 && account.running != nullptr && account.running->fetch_add(1, std::memory_order_relaxed) >= most) {
    account.running->fetch_sub(1, std::memory_order_relaxed);
    return Overloaded(StrCat("user ", account.user.name(), " has ", most, " running requests (max-requests-per-user)"));
  }
  running_.fetch_add(1, std::memory_order_relaxed);
  return absl::OkStatus();
}

void Operations::FreeRoom(const Account& account) {
  running_.fetch_sub(1, std::memory_order_relaxed);
  if (limits_.max_requests_per_user > 0 && account.running != nullptr)
    account.running->fetch_sub(1, std::memory_order_relaxed);
}

absl::Status Operations::Begin(Operation operation, frames::Call* call) {
  if (operation.id != 0) {
    MutexLock lock(cancelled_mutex_);
    const auto cancelled = cancelled_.find(operation.id);
    if (cancelled != cancelled_.end() && clock_.Now() < cancelled->second)
      return EndedBy("an operator has cancelled the request");
  }
  if (operation.limited) TERRANE_RETURN_IF_ERROR(TakeRoom(*operation.account));
  call->SetId(operation.id != 0 ? operation.id : NewId());
  // In a cluster without users, applications take turns.
  const std::string& user = operation.account->user.name();
  call->SetUser(Crc32c(user.empty() ? operation.application : user));
  Part& part = parts_[IndexOfThisThread() % parts_.size()];
  auto running = std::make_unique<Running>(this, &part, std::move(operation), call);
  {
    MutexLock lock(part.mutex);
    part.running.insert(running.get());
  }
  call->Begin(std::move(running));
  return absl::OkStatus();
}

absl::Status Operations::End(Running* running, absl::Status status) {
  const Operation& operation = running->operation;
  const std::chrono::nanoseconds lasted = clock_.Now() - running->began;
  {
    Part& part = running->part;
    MutexLock lock(part.mutex);
    running->part.mutex.AssumeHeld();
    part.running.erase(running);
    // A request that has reached its end keeps its result. Any other error could make the client repeat it.
    if (!running->cancelled.ok() && !status.ok()) status = running->cancelled;
    auto& [name, figures] = part.ended[operation.query.operation.data()];
    name = operation.query.operation;
    figures.durations.Record(lasted);
    if (!status.ok()) ++figures.errors;
    if (operation.limited && (absl::IsUnavailable(status) || absl::IsInternal(status) || absl::IsDataLoss(status)))
      ++figures.failures;
    if (operation.limited && status.ok()) {
      ++part.interval.ended;
      if (lasted > StandingQueue::kQueues * limits_.max_queue_time) {
        ++part.interval.slow;
        part.interval.slow_time += lasted;
      }
    }
  }
  if (operation.limited) {
    FreeRoom(*operation.account);
    const workload::EndedRequest ended{
        .ended = clock_.Wall(),
        .lasted = std::chrono::ceil<std::chrono::microseconds>(lasted),
        .writes = operation.writes,
        .failed = !status.ok(),
        .continues = running->continued != nullptr,
        .application = operation.application.empty() ? operation.account->user.name() : operation.application,
        .work = running->call.TakeWork(),
        .query = &operation.query};
    Count(*running, ended);
    LogEnd(*running, ended, status);
    const MonotonicTime now = running->began + lasted;
    if (limits_.max_queue_time.count() > 0 && now - interval_began_.load() >= StandingQueue::kInterval)
      EndInterval(now);
  }
  if (operation.ended) operation.ended(status);
  return status;
}

void Operations::Count(const Running& running, const workload::EndedRequest& ended) {
  const workload::Query& query = running.operation.query;
  // Someone who looks for a cause must not change the figures.
  if (query.operation == "explain" || query.operation == "Explain" || running.operation.explains) return;
  thread_local std::string key;
  key.clear();
  ended.continues ? void(key = workload::KeyOf(*running.continued)) : workload::AppendKey(query, &key);
  const auto shape = [&] { return ended.continues ? *running.continued : workload::ShapeOf(query); };
  MutexLock lock(running.part.mutex);
  running.part.workload.Add(key, shape, ended);
}

void Operations::LogEnd(const Running& running, const workload::EndedRequest& ended, const absl::Status& status) {
  if (ended.lasted < slow_from()) return;
  slow_.fetch_add(1, std::memory_order_relaxed);
  const std::optional<int64_t> left_out = slow_lines_.Take(running.began + ended.lasted);
  if (!left_out) return;
  const Operation& operation = running.operation;
  const v1::QueryShape shape = ended.continues ? *running.continued : workload::ShapeOf(operation.query);
  LogInfo("slow", "a request was slow",
          {{"request", frames::RequestIdText(running.call.id())},
           {"ms", MillisecondsIn(ended.lasted)},
           {"operation", operation.query.operation},
           {"collection", shape.collection()},
           {"filter", shape.filter()},
           {"sort", shape.sort()},
           {"plan", workload::PlanOf(ended.work)},
           {"keys", ended.work.keys},
           {"documents", ended.work.documents},
           {"matches", ended.work.matches},
           {"application", workload::Excerpt(operation.application)},
           {"comment", workload::Excerpt(operation.comment)},
           {"user", operation.account->user.name()},
           {"client", operation.origin->address},
           {"resent", running.call.resent()},
           {"result", absl::StatusCodeToString(status.code())},
           {"left_out_before", *left_out}});
}

std::vector<v1::Operation> Operations::List(const Account& asking, size_t most) const {
  return ListIf(std::bind_front(IsOwnedBy, ReachOf(asking, action::kInprog)), most);
}

std::vector<v1::Operation> Operations::ListWithoutDrivers(Owner owner) const {
  return ListIf([owner](const Operation& one) { return !one.of_driver && IsOwnedBy(owner, one); }, SIZE_MAX);
}

std::vector<v1::Operation> Operations::ListIf(const std::function<bool(const Operation&)>& wanted, size_t most) const {
  std::vector<v1::Operation> list;
  const MonotonicTime now = clock_.Now();
  for (const Part& part : parts_) {
    MutexLock lock(part.mutex);
    std::vector<const Running*> oldest;
    std::ranges::copy_if(part.running, std::back_inserter(oldest),
                         [&](const Running* running) { return wanted(running->operation); });
    std::ranges::sort(oldest, {}, &Running::began);
    oldest.resize(std::min(oldest.size(), most));
    for (const Running* running : oldest) {
      running->part.mutex.AssumeHeld();
      const Operation& operation = running->operation;
      v1::Operation& shown = list.emplace_back();
      shown.set_id(frames::RequestIdText(running->call.id()));
      shown.set_name(std::string(operation.query.operation));
      shown.set_collection(workload::CollectionOf(operation.query));
      shown.set_filter(workload::ShapeOf(operation.query.filter, operation.query.is_json));
      shown.set_user(operation.account->user.name());
      shown.set_client(operation.origin->address);
      shown.set_running_ms(std::max(MillisecondsIn(now - running->began), 0.0));
      shown.set_cancelled(!running->cancelled.ok());
      shown.set_writes(operation.writes);
    }
  }
  std::ranges::sort(list, std::greater(), &v1::Operation::running_ms);
  list.resize(std::min(list.size(), most));
  return list;
}

absl::Status Operations::Cancel(const Account& asking, uint64_t id) {
  if (CancelOf(ReachOf(asking, action::kKillOp), id)) return absl::OkStatus();
  return NotFound("no request ", frames::RequestIdText(id), " is running here; it may have ended");
}

bool Operations::CancelOf(Owner owner, uint64_t id) {
  uint64_t found = 0;
  for (Part& part : parts_) {
    MutexLock lock(part.mutex);
    for (Running* running : part.running) {
      running->part.mutex.AssumeHeld();
      if (!IsIdOf(running->call, id) || !IsOwnedBy(owner, running->operation)) continue;
      running->Cancel(EndedBy("an operator has cancelled the request"));
      found = running->call.id();
    }
  }
  if (found == 0) return false;
  const MonotonicTime now = clock_.Now();
  MutexLock lock(cancelled_mutex_);
  std::erase_if(cancelled_, [now](const auto& entry) { return entry.second <= now; });
  cancelled_[found] = now + kCancelledStatementsStay;
  return true;
}

void Operations::CancelEach(const absl::flat_hash_set<uint64_t>& ids) {
  for (Part& part : parts_) {
    MutexLock lock(part.mutex);
    for (Running* running : part.running) {
      running->part.mutex.AssumeHeld();
      if (ids.contains(running->call.id())) running->Cancel(EndedBy("an operator has cancelled the request"));
    }
  }
}

void Operations::CancelOverdue() {
  if (limits_.max_request_time.count() == 0) return;
  const MonotonicTime begun_by = clock_.Now() - limits_.max_request_time;
  const absl::Status why =
      EndedBy(StrCat("the request has run for longer than ", FormatMillis(MillisecondsIn(limits_.max_request_time)),
                     " (max-request-time)"));
  for (Part& part : parts_) {
    MutexLock lock(part.mutex);
    for (Running* running : part.running) {
      running->part.mutex.AssumeHeld();
      if (running->operation.limited && running->began <= begun_by) running->Cancel(why);
    }
  }
}

void Operations::CancelRepeatable(const absl::Status& why) {
  for (Part& part : parts_) {
    MutexLock lock(part.mutex);
    for (Running* running : part.running) {
      running->part.mutex.AssumeHeld();
      if (running->operation.repeatable) running->Cancel(why);
    }
  }
}

bool Operations::AnyRunsSince(MonotonicTime time) const {
  return std::ranges::any_of(parts_, [time](const Part& part) {
    MutexLock lock(part.mutex);
    return std::ranges::any_of(part.running,
                               [time](const Running* one) { return one->operation.limited && one->began <= time; });
  });
}

std::map<std::string_view, Operations::Figures> Operations::Ended() const {
  std::map<std::string_view, Figures> all;
  for (const Part& part : parts_) {
    MutexLock lock(part.mutex);
    for (const auto& [address, named] : part.ended) {
      all[named.first].durations += named.second.durations;
      all[named.first].errors += named.second.errors;
      all[named.first].failures += named.second.failures;
    }
  }
  return all;
}

v1::WorkloadFigures Operations::TakeWorkload() {
  v1::WorkloadFigures all;
  for (Part& part : parts_) {
    MutexLock lock(part.mutex);
    const workload::Tally taken = std::exchange(part.workload, {});
    lock.unlock();
    taken.WriteTo(&all);
  }
  return all;
}

}  // namespace terrane::access
