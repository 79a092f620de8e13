#include "net/rpc/distances.h"

#include <map>

#include "common/base/mutex.h"
#include "common/runtime/executor.h"
#include "net/frames/sockets.h"
#include "net/rpc/address_map.h"

namespace terrane::rpc {
namespace {

constexpr std::chrono::seconds kLifeOfADistance(30);
constexpr std::chrono::seconds kTimeToMeasure(1);
constexpr std::chrono::milliseconds kLongestWaitForDistances(500);  // more than a round trip on Earth
constexpr int kMeasurementsAtOnce = 16;

class DistanceTable {
 public:
  static DistanceTable& OfProcess() {
    static auto* table = new DistanceTable();
    return *table;
  }

  Distance Known(const std::string& endpoint) {
    const MonotonicTime now = Clock::System()->Now();
    const MutexLock lock(mutex_);
    Entry& entry = entries_[endpoint];
    if (now >= entry.due && workers_.Post([this, endpoint] { Measure(endpoint); })) entry.due = MonotonicTime::max();
    return std::min(entry.last, entry.before);
  }

  void Await(const std::vector<std::string>& endpoints) {
    for (const std::string& endpoint : endpoints) Known(endpoint);
    MutexLock lock(mutex_);
    measured_.wait_for(lock, kLongestWaitForDistances, [&] {
      return std::ranges::all_of(endpoints, [&](const std::string& one) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
        return entries_[one].was_tried;
      });
    });
  }

 private:
  struct Entry {
    Distance last = kUnknownDistance;
    Distance before = kUnknownDistance;  // so that one full queue on the way changes nothing
    MonotonicTime due{0};
    bool was_tried = false;
  };

  void Measure(const std::string& endpoint) {
    const absl::StatusOr<Distance> distance =
        frames::MeasureRoundTrip(MappedAddress(endpoint), {Clock::System()->Now() + kTimeToMeasure});
    const MutexLock lock(mutex_);
    Entry& entry = entries_[endpoint];
    if (distance.ok()) entry.before = std::exchange(entry.last, *distance);
    entry.due = Clock::System()->Now() + (entry.before == kUnknownDistance ? kTimeToMeasure : kLifeOfADistance);
    entry.was_tried = true;
    measured_.notify_all();
  }

  Mutex mutex_;
  ConditionVariable measured_;
  std::map<std::string, Entry> entries_ ABSL_GUARDED_BY(mutex_);
  Executor workers_{"distances", kMeasurementsAtOnce};
};

}  // namespace

Distance KnownDistance(const std::string& endpoint) {
  return DistanceTable::OfProcess().Known(endpoint);
}

void AwaitDistances(const std::vector<std::string>& endpoints) {
  DistanceTable::OfProcess().Await(endpoints);
}

}  // namespace terrane::rpc
