#include "storage/archive/run_jobs.h"

#include <algorithm>
#include <thread>
#include <vector>

#include "common/base/mutex.h"

namespace terrane::archive {

absl::Status RunJobs(size_t jobs, size_t threads, const std::function<absl::Status(size_t)>& work) {
  struct {
    Mutex mutex;
    size_t next ABSL_GUARDED_BY(mutex) = 0;
    absl::Status first_error ABSL_GUARDED_BY(mutex);
  } shared;
  const auto run = [&] {
    MutexLock lock(shared.mutex);
    while (shared.next < jobs && shared.first_error.ok()) {
      const size_t job = shared.next++;
      lock.unlock();
      const absl::Status status = work(job);
      lock.lock();
      shared.first_error.Update(status);
    }
  };
  std::vector<std::thread> workers;
  workers.reserve(std::min(jobs, threads));
  for (size_t i = 0; i < std::min(jobs, threads); ++i) workers.emplace_back(run);
  for (std::thread& worker : workers) worker.join();
  const MutexLock lock(shared.mutex);
  return shared.first_error;
}

}  // namespace terrane::archive
