#include "load.h"

#include <algorithm>
#include <atomic>
#include <ctime>
#include <thread>
#include <vector>

#include "common/base/histogram.h"
#include "common/base/mutex.h"

namespace terrane::bench {
namespace {

using BenchClock = std::chrono::steady_clock;

double OwnCpuSeconds() {
  timespec used{};
  clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &used);
  return static_cast<double>(used.tv_sec) + static_cast<double>(used.tv_nsec) / 1e9;
}

}  // namespace

absl::StatusOr<LoadResult> RunLoad(int clients, std::chrono::milliseconds warm_up, std::chrono::milliseconds length,
                                   const LoadCall& call, const ServerCpu& server_cpu) {
  auto latencies = std::make_unique<Histogram>();  // microseconds
  struct {
    Mutex mutex;
    absl::Status status ABSL_GUARDED_BY(mutex);
  } failure;
  std::atomic<bool> failed{false};
  std::atomic<int64_t> all_calls{0};  // those of the warm-up as well
  const double servers_before = server_cpu ? server_cpu() : 0;
  const double own_before = OwnCpuSeconds();
  const auto begin = BenchClock::now() + warm_up;
  const auto end = begin + length;
  std::vector<std::thread> threads;
  threads.reserve(static_cast<size_t>(clients));
  for (int number = 0; number < clients; ++number) {
    threads.emplace_back([&, number] {
      for (int64_t sequence = 0; !failed; ++sequence) {
        const auto start = BenchClock::now();
        if (start >= end) return;
        if (const absl::Status status = call(number, sequence); !status.ok()) {
          MutexLock lock(failure.mutex);
          failure.status.Update(status);
          failed = true;
          return;
        }
        const auto now = BenchClock::now();
        all_calls.fetch_add(1, std::memory_order_relaxed);
        if (start < begin || now > end) continue;
        latencies->Record(
            static_cast<uint64_t>(std::chrono::duration_cast<std::chrono::microseconds>(now - start).count()));
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  const double own_used = OwnCpuSeconds() - own_before;
  const double servers_used = (server_cpu ? server_cpu() : 0) - servers_before;
  if (const MutexLock lock(failure.mutex); !failure.status.ok()) return failure.status;
  LoadResult result;
  result.calls = static_cast<int64_t>(latencies->Count());
  result.calls_per_second = static_cast<double>(result.calls) / std::chrono::duration<double>(length).count();
  result.p50_ms = static_cast<double>(latencies->Percentile(0.5)) / 1000;
  result.p99_ms = static_cast<double>(latencies->Percentile(0.99)) / 1000;
  result.max_ms = static_cast<double>(latencies->Max()) / 1000;
  if (all_calls > 0) {
    const double million_calls = static_cast<double>(all_calls) / 1e6;
    result.client_cpu_us = own_used / million_calls;
    result.server_cpu_us = servers_used / million_calls;
  }
  return result;
}

LoadResult MedianOf(std::vector<LoadResult> rounds) {
  const auto middle = rounds.begin() + static_cast<ptrdiff_t>(rounds.size() / 2);
  std::nth_element(rounds.begin(), middle, rounds.end(),
                   [](const LoadResult& a, const LoadResult& b) { return a.calls_per_second < b.calls_per_second; });
  return *middle;
}

}  // namespace terrane::bench
