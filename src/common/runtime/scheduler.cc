#include "common/runtime/scheduler.h"

#include <ctime>
#include <map>
#include <utility>

#include "common/base/mutex.h"
#include "common/runtime/long_turns.h"
#include "common/runtime/machine_cores.h"

namespace terrane {
namespace {

// The clock for CPU time costs a system call, so a task reads it at most so often.
constexpr std::chrono::milliseconds kBetweenCpuLooks(1);
constexpr std::chrono::milliseconds kLongFrom(4);

std::chrono::nanoseconds CpuTimeOfThread() {
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
}

struct TurnsOfProcess {
  static TurnsOfProcess& Get() {
    static auto* const turns = new TurnsOfProcess;
    return *turns;
  }
  void Grant() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex) {
    for (const LongTurns::Request request : order.Grant(Clock::System()->Now())) wakes.at(request).notify_one();
  }

  Mutex mutex;
  LongTurns order ABSL_GUARDED_BY(mutex){CoresForThisProcess()};
  std::map<LongTurns::Request, ConditionVariable> wakes ABSL_GUARDED_BY(mutex);
  std::chrono::nanoseconds waited ABSL_GUARDED_BY(mutex){0};
};

}  // namespace

class Scheduler::RunningTask {
 public:
  static inline thread_local RunningTask* of_thread = nullptr;

  explicit RunningTask(Scheduler* scheduler) : scheduler_(*scheduler) { of_thread = this; }
  RunningTask(const RunningTask&) = delete;
  RunningTask& operator=(const RunningTask&) = delete;
  ~RunningTask() {
    of_thread = nullptr;
    if (request_ == 0) return;
    TurnsOfProcess& turns = TurnsOfProcess::Get();
    const MutexLock lock(turns.mutex);
    turns.order.Leave(request_, TakeWorked());
    turns.wakes.erase(request_);
    turns.Grant();
  }

  void TakeTurn(uint32_t user, std::optional<MonotonicTime> deadline, const std::function<bool()>& cancelled) {
    const MonotonicTime now = Clock::System()->Now();
    if (now < next_look_) return;
    next_look_ = now + kBetweenCpuLooks;
    if (request_ == 0) {
      const std::chrono::nanoseconds cpu = CpuTimeOfThread();
      if (counted_.count() == 0) counted_ = cpu;
      if (cpu - counted_ < kLongFrom) return;
      has_place_ = !scheduler_.LeavePlace();
    }
    Await(user, deadline ? began_ + (*deadline - began_) / 2 : MonotonicTime::max(), cancelled);
  }

  void GiveUpTurn() {
    if (request_ == 0) return;
    TurnsOfProcess& turns = TurnsOfProcess::Get();
    const MutexLock lock(turns.mutex);
    turns.order.Rest(request_, TakeWorked());
    turns.Grant();
    next_look_ = {};
  }

  bool has_place() const { return has_place_; }
  std::chrono::nanoseconds waited() const { return waited_; }

 private:
  std::chrono::nanoseconds TakeWorked() {
    const std::chrono::nanoseconds before = std::exchange(counted_, CpuTimeOfThread());
    return counted_ - before;
  }

  void Await(uint32_t user, MonotonicTime latest, const std::function<bool()>& cancelled) {
    const MonotonicTime asked = Clock::System()->Now();
    TurnsOfProcess& turns = TurnsOfProcess::Get();
    MutexLock lock(turns.mutex);
    if (request_ == 0) request_ = turns.order.Enter(user);
    ConditionVariable& wake = turns.wakes[request_];
    turns.order.Ask(request_, TakeWorked());
    for (turns.Grant(); turns.order.Waits(request_); turns.Grant()) {
      if (Clock::System()->Now() >= latest || (cancelled && cancelled())) {
        turns.order.Rest(request_, {});
        break;
      }
      // The more requests wait, the less often each must look for a forfeited turn.
      wake.wait_for(lock, LongTurns::kForfeit + std::chrono::milliseconds(turns.wakes.size()));
    }
    const MonotonicTime now = Clock::System()->Now();
    waited_ += now - asked;
    turns.waited += now - asked;
    next_look_ = now + LongTurns::kTurn;
  }

  Scheduler& scheduler_;
  const MonotonicTime began_ = Clock::System()->Now();
  MonotonicTime next_look_ = began_ + kBetweenCpuLooks;
  std::chrono::nanoseconds counted_{0};  // the CPU time of the thread at the last count; 0: before the first look
  std::chrono::nanoseconds waited_{0};
  LongTurns::Request request_ = 0;  // 0: the task is short
  bool has_place_ = true;
};

Scheduler::Scheduler(std::string name) : Executor(std::move(name), ThreadsForTheDisk()) {}

Scheduler::~Scheduler() {
  Executor::Stop();
}

bool Scheduler::Run(const Task& task) {
  RunningTask running(this);  // NOLINT(misc-const-correctness): the task changes it through of_thread
  task();
  return running.has_place();
}

void Scheduler::TakeTurn(uint32_t user, std::optional<MonotonicTime> deadline, const std::function<bool()>& cancelled) {
  if (RunningTask::of_thread != nullptr) RunningTask::of_thread->TakeTurn(user, deadline, cancelled);
}

void Scheduler::GiveUpTurn() {
  if (RunningTask::of_thread != nullptr) RunningTask::of_thread->GiveUpTurn();
}

std::chrono::nanoseconds Scheduler::Waited() {
  return RunningTask::of_thread != nullptr ? RunningTask::of_thread->waited() : std::chrono::nanoseconds(0);
}

Scheduler::Figures Scheduler::Count() {
  TurnsOfProcess& turns = TurnsOfProcess::Get();
  const MutexLock lock(turns.mutex);
  return {.long_requests = std::ssize(turns.wakes), .waited = turns.waited};
}

}  // namespace terrane
