#include "storage/archive/run_jobs.h"

#include <algorithm>
#include <mutex>
#include <thread>
#include <vector>

namespace terrane::archive {

absl::Status RunJobs(size_t jobs, size_t threads, const std::function<absl::Status(size_t)>& work) {
  std::mutex mutex;
  size_t next = 0;
  absl::Status first_error;
  const auto run = [&] {
    std::unique_lock lock(mutex);
    while (next < jobs && first_error.ok()) {
      const size_t job = next++;
      lock.unlock();
      const absl::Status status = work(job);
      lock.lock();
      first_error.Update(status);
    }
  };
  std::vector<std::thread> workers;
  for (size_t i = 0; i < std::min(jobs, threads); ++i) workers.emplace_back(run);
  for (std::thread& worker : workers) worker.join();
  return first_error;
}

}  // namespace terrane::archive
