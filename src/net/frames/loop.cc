#include "net/frames/loop.h"

#include <pthread.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

namespace terrane::frames {
namespace {

constexpr int kEvents = 256;
constexpr uint64_t kWakeMark = ~uint64_t{0};
thread_local Loop* current_loop = nullptr;

uint64_t Mark(int fd, uint32_t generation) {
  return static_cast<uint64_t>(generation) << 32 | static_cast<uint32_t>(fd);
}

}  // namespace

Loop::Loop(const std::string& name) : epoll_(epoll_create1(EPOLL_CLOEXEC)), wake_(eventfd(0, EFD_CLOEXEC)) {
  epoll_event event{EPOLLIN, {.u64 = kWakeMark}};
  epoll_ctl(epoll_, EPOLL_CTL_ADD, wake_, &event);
  thread_ = std::thread([this] { Run(); });
  pthread_setname_np(thread_.native_handle(), name.substr(0, 15).c_str());
}

Loop::~Loop() {
  Stop();
  close(wake_);
  close(epoll_);
}

Loop* Loop::Current() {
  return current_loop;
}

void Loop::Post(std::function<void()> task) {
  {
    MutexLock lock(mutex_);
    tasks_.push_back(std::move(task));
  }
  if (!sleeping_.exchange(false)) return;
  const uint64_t one = 1;
  (void)!write(wake_, &one, sizeof one);
}

void Loop::Stop() {
  if (!thread_.joinable()) return;
  stopping_ = true;
  Post([] {});
  thread_.join();
}

void Loop::Watch(int fd, uint32_t events, std::shared_ptr<Watcher> watcher) {
  if (watched_.size() <= static_cast<size_t>(fd)) watched_.resize(static_cast<size_t>(fd) + 1);
  Watched& watched = watched_[static_cast<size_t>(fd)];
  watched.watcher = std::move(watcher);
  epoll_event event{events, {.u64 = Mark(fd, ++watched.generation)}};
  epoll_ctl(epoll_, EPOLL_CTL_ADD, fd, &event);
}

void Loop::Change(int fd, uint32_t events) {
  epoll_event event{events, {.u64 = Mark(fd, watched_[static_cast<size_t>(fd)].generation)}};
  epoll_ctl(epoll_, EPOLL_CTL_MOD, fd, &event);
}

void Loop::Forget(int fd) {
  epoll_ctl(epoll_, EPOLL_CTL_DEL, fd, nullptr);
  Watched& watched = watched_[static_cast<size_t>(fd)];
  ++watched.generation;
  watched.watcher.reset();
}

void Loop::WakeAt(MonotonicTime time, std::weak_ptr<Watcher> watcher) {
  alarms_.push_back({time, std::move(watcher)});
  std::push_heap(alarms_.begin(), alarms_.end(), [](const Alarm& a, const Alarm& b) { return a.time > b.time; });
}

void Loop::RunAlarms() {
  while (!alarms_.empty() && alarms_.front().time <= Clock::System()->Now()) {
    std::pop_heap(alarms_.begin(), alarms_.end(), [](const Alarm& a, const Alarm& b) { return a.time > b.time; });
    const std::shared_ptr<Watcher> watcher = alarms_.back().watcher.lock();
    alarms_.pop_back();
    if (watcher != nullptr) watcher->OnTime();
  }
}

int Loop::TimeToWait() {
  {
    MutexLock lock(mutex_);
    if (!tasks_.empty()) return 0;
  }
  if (!at_round_end_.empty()) return 0;
  if (alarms_.empty()) return -1;
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(alarms_.front().time - Clock::System()->Now());
  return static_cast<int>(std::clamp<int64_t>(left.count(), 0, 60'000));
}

void Loop::RunTasks() {
  std::vector<std::function<void()>> tasks;
  {
    MutexLock lock(mutex_);
    tasks.swap(tasks_);
  }
  for (const std::function<void()>& task : tasks) task();
}

void Loop::RunRoundEnd() {
  std::vector<std::shared_ptr<Watcher>> now;
  now.swap(at_round_end_);
  for (const std::shared_ptr<Watcher>& watcher : now) watcher->OnRoundEnd();
  now.clear();
  if (at_round_end_.empty()) at_round_end_.swap(now);  // keeps the memory
}

bool Loop::LagsBehind(std::chrono::nanoseconds limit) {
  long_round_ = limit;
  if (++requests_in_round_ <= kRequestsWithoutLag || !lag_.lasts() || round_lags_) return round_lags_;
  return round_lags_ = Clock::System()->Now() - round_began_ > limit;
}

int Loop::Wait(epoll_event* events) {
  round_lags_ = false;
  requests_in_round_ = 0;
  if (long_round_.count() == 0) return epoll_wait(epoll_, events, kEvents, TimeToWait());
  const MonotonicTime ended = Clock::System()->Now();
  const std::chrono::nanoseconds length = ended - round_began_;
  const bool was_long = round_began_.count() != 0 && length > long_round_;
  int ready = was_long ? epoll_wait(epoll_, events, kEvents, 0) : 0;
  if (ready > 0) {
    lag_.NoteLate(ended, length, /*wait=*/length, long_round_);
  } else {
    lag_.NoteInTime();
    ready = epoll_wait(epoll_, events, kEvents, TimeToWait());
  }
  const bool was_stopped = ready < 0 && errno == EINTR;  // SIGCONT ends the wait like this
  round_began_ = Clock::System()->Now();
  if (was_stopped) lag_.NoteStall(round_began_, round_began_ - ended);
  return ready;
}

void Loop::Run() {
  current_loop = this;
  epoll_event events[kEvents];
  while (!stopping_) {
    RunAlarms();
    RunTasks();
    RunRoundEnd();
    if (gathering_.count() > 0) std::this_thread::sleep_for(std::exchange(gathering_, {}));
    sleeping_ = true;  // before the last look for tasks, so a later one wakes the loop
    const int ready = Wait(events);
    sleeping_ = false;
    for (int i = 0; i < ready; ++i) {
      const uint64_t mark = events[i].data.u64;
      if (mark == kWakeMark) {
        uint64_t count = 0;
        (void)!read(wake_, &count, sizeof count);
        continue;
      }
      const auto fd = static_cast<size_t>(mark & 0xffffffff);
      if (fd >= watched_.size() || watched_[fd].generation != mark >> 32) continue;
      const std::shared_ptr<Watcher> watcher = watched_[fd].watcher;
      if (watcher != nullptr) watcher->OnReady(events[i].events);
    }
  }
  watched_.clear();
  at_round_end_.clear();
  alarms_.clear();
  current_loop = nullptr;
}

Loops::Loops(const std::string& name, int number) {
  for (int i = 0; i < std::max(1, number); ++i) loops_.push_back(std::make_unique<Loop>(name + std::to_string(i)));
}

void Loops::Stop() {
  for (const std::unique_ptr<Loop>& loop : loops_) loop->Stop();
}

}  // namespace terrane::frames
