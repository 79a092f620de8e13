#include "common/runtime/thread_starter.h"

#include <pthread.h>

#include <atomic>
#include <csignal>
#include <memory>
#include <thread>
#include <utility>

namespace terrane {

ThreadStarter& ThreadStarter::OfProcess() {
  static std::atomic<ThreadStarter*> of_process = nullptr;
  [[maybe_unused]] static const int forgets = pthread_atfork(nullptr, nullptr, [] { of_process = nullptr; });
  ThreadStarter* known = of_process.load();
  if (known != nullptr) return *known;
  std::unique_ptr<ThreadStarter> fresh(new ThreadStarter);
  if (!of_process.compare_exchange_strong(known, fresh.get())) return *known;
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  std::thread(&ThreadStarter::Run, fresh.get()).detach();
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return *fresh.release();  // executors may need it until the process ends
}

void ThreadStarter::Post(std::function<void()> job) {
  {
    const MutexLock lock(mutex_);
    jobs_.push_back(std::move(job));
  }
  wake_.notify_one();
}

void ThreadStarter::Run() {
  pthread_setname_np(pthread_self(), "starter");
  MutexLock lock(mutex_);
  while (true) {
    wake_.wait(lock, [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return !jobs_.empty(); });
    const std::function<void()> job = std::move(jobs_.front());
    jobs_.pop_front();
    lock.unlock();
    job();
    lock.lock();
  }
}

}  // namespace terrane
