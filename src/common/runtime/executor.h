// A queue for work that must not run in a callback. Its threads start on demand, and end when they have been idle.
//
//   Executor executor("admin", ThreadsForBackground());
//   if (!executor.Post([..] { .. })) { /* overloaded or stopping */ }
//
// One further thread is called at a time, and calls the next one if tasks are still waiting. So the number of threads
// grows while they wait for something, but hardly while all cores are busy.
//
// Thread-safe, except that workers must not call Stop. Tasks start in the order in which they were posted.
//
// Post and Stop are virtual, so that a simulation can run the tasks on its only thread.
#pragma once

#include <chrono>
#include <condition_variable>
#include <csignal>
#include <cstddef>
#include <deque>
#include <functional>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

namespace terrane {

class Executor {
 public:
  using Task = std::function<void()>;
  static constexpr std::chrono::milliseconds kUsualIdleTime{10'000};
  static constexpr std::chrono::milliseconds kForEver = std::chrono::years(100);

  // At most `threads` tasks run at once. The threads are named after `name` (its first 10 characters), and block the same
  // signals as the caller.
  explicit Executor(std::string name, int threads, size_t max_queued = 65536,
                    std::chrono::milliseconds idle_time = kUsualIdleTime);
  // Stops.
  virtual ~Executor();
  Executor(const Executor&) = delete;
  Executor& operator=(const Executor&) = delete;

  // Does not block. Returns false if the queue is full or the pool is stopping; `task` will then not run.
  [[nodiscard]] virtual bool Post(Task task);

  // Refuses new tasks, runs those in the queue, and waits for the threads. Blocks. May be called twice.
  virtual void Stop();

  size_t queued() const;
  int threads() const;

 protected:
  // Without threads.
  Executor() = default;

  // Returns false if it has called LeavePlace.
  virtual bool Run(const Task& task);
  // For a running task: it no longer counts against `threads`, so that another one can start. False: there are too many
  // such tasks, and nothing has changed.
  bool LeavePlace();

 private:
  struct Worker {
    size_t number = 0;
    std::thread thread;
    std::condition_variable wake;
    bool is_called = false;
  };

  // Returns an idle worker that the caller must wake, or null. REQUIRES: mutex_
  Worker* CallWorker();
  // These two run on the starter's thread.
  void Start(Worker* worker);
  void Join(Worker* worker);
  void Work(Worker* worker);
  // False: the thread must end.
  bool AwaitCall(Worker* worker, std::unique_lock<std::mutex>* lock);

  const std::string name_;
  const int places_ = 0;
  const size_t max_queued_ = 0;
  const std::chrono::milliseconds idle_time_{0};
  sigset_t blocked_{};

  mutable std::mutex mutex_;
  std::condition_variable all_joined_;
  std::deque<Task> queue_;
  std::deque<Worker> workers_;
  std::vector<Worker*> unused_;  // without a thread
  std::vector<Worker*> idle_;    // the last one is called first, so that the others can end
  int taken_places_ = 0;
  bool has_called_ = false;  // a worker that has not looked at the queue yet
  bool stopping_ = false;
};

}  // namespace terrane
