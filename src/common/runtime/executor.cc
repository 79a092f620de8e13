#include "common/runtime/executor.h"

#include <pthread.h>

#include <algorithm>
#include <system_error>
#include <utility>

#include "common/runtime/thread_starter.h"

namespace terrane {

Executor::Executor(std::string name, int threads, size_t max_queued, std::chrono::milliseconds idle_time)
    : name_(std::move(name)), places_(threads), max_queued_(max_queued), idle_time_(idle_time) {
  pthread_sigmask(SIG_SETMASK, nullptr, &blocked_);
  ThreadStarter::OfProcess();
}

Executor::~Executor() {
  Executor::Stop();
}

bool Executor::Post(Task task) {
  Worker* called = nullptr;
  {
    std::lock_guard lock(mutex_);
    if (stopping_ || queue_.size() >= max_queued_) return false;
    queue_.push_back(std::move(task));
    called = CallWorker();
  }
  if (called != nullptr) called->wake.notify_one();
  return true;
}

void Executor::Stop() {
  std::unique_lock lock(mutex_);
  stopping_ = true;
  for (Worker* worker : idle_) worker->wake.notify_one();
  all_joined_.wait(lock, [this] { return unused_.size() == workers_.size(); });
}

size_t Executor::queued() const {
  std::lock_guard lock(mutex_);
  return queue_.size();
}

int Executor::threads() const {
  std::lock_guard lock(mutex_);
  return static_cast<int>(workers_.size() - unused_.size());
}

bool Executor::Run(const Task& task) {
  task();
  return true;
}

bool Executor::LeavePlace() {
  constexpr size_t kThreadsForAPlace = 8;
  std::lock_guard lock(mutex_);
  if (workers_.size() - unused_.size() - idle_.size() >= kThreadsForAPlace * static_cast<size_t>(places_)) return false;
  --taken_places_;
  if (Worker* const called = CallWorker()) called->wake.notify_one();
  return true;
}

Executor::Worker* Executor::CallWorker() {
  if (has_called_ || queue_.empty() || taken_places_ >= places_) return nullptr;
  has_called_ = true;
  if (!idle_.empty()) {
    Worker* const worker = idle_.back();
    idle_.pop_back();
    worker->is_called = true;
    return worker;
  }
  if (unused_.empty()) {
    unused_.push_back(&workers_.emplace_back());
    unused_.back()->number = workers_.size() - 1;
  }
  ThreadStarter::OfProcess().Post([this, worker = unused_.back()] { Start(worker); });
  unused_.pop_back();
  return nullptr;
}

void Executor::Start(Worker* worker) {
  try {
    worker->thread = std::thread(&Executor::Work, this, worker);
  } catch (const std::system_error&) {
    // The system allows no more threads for now. The running ones continue with the queue.
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
    ThreadStarter::OfProcess().Post([this, worker] { Start(worker); });
  }
}

void Executor::Join(Worker* worker) {
  worker->thread.join();
  std::lock_guard lock(mutex_);
  unused_.push_back(worker);
  all_joined_.notify_all();
}

void Executor::Work(Worker* worker) {
  pthread_sigmask(SIG_SETMASK, &blocked_, nullptr);
  pthread_setname_np(pthread_self(), (name_.substr(0, 10) + "-" + std::to_string(worker->number)).c_str());
  std::unique_lock lock(mutex_);
  do {
    has_called_ = false;
    while (!queue_.empty() && taken_places_ < places_) {
      Task task = std::move(queue_.front());
      queue_.pop_front();
      ++taken_places_;
      Worker* const next = CallWorker();
      lock.unlock();
      if (next != nullptr) next->wake.notify_one();
      const bool has_place = Run(task);
      task = nullptr;  // destroyed without the lock
      lock.lock();
      if (has_place) --taken_places_;
    }
  } while (AwaitCall(worker, &lock));
  ThreadStarter::OfProcess().Post([this, worker] { Join(worker); });
}

bool Executor::AwaitCall(Worker* worker, std::unique_lock<std::mutex>* lock) {
  idle_.push_back(worker);
  worker->wake.wait_for(*lock, idle_time_, [&] { return worker->is_called || stopping_; });
  if (std::exchange(worker->is_called, false)) return true;
  std::erase(idle_, worker);
  return false;
}

}  // namespace terrane
