#include "raft/replication/disk_gauge.h"

#include <algorithm>
#include <utility>

#include "common/base/disk.h"

namespace terrane::replication {
namespace {
constexpr std::chrono::milliseconds kGaugeInterval{200};
constexpr std::chrono::milliseconds kShortestGaugeInterval{20};
constexpr uint64_t kMostBytesInAMillisecond = 1 << 20;
}  // namespace

DiskGauge::DiskGauge(FileSystem* file_system, std::filesystem::path directory, uint64_t reserve_bytes,
                     std::function<uint64_t()> unflushed_bytes)
    : file_system_(file_system),
      directory_(std::move(directory)),
      reserve_bytes_(reserve_bytes),
      unflushed_bytes_(std::move(unflushed_bytes)) {
  loop_.Start([this, first = Measure()] {
    for (std::chrono::milliseconds pause = first; loop_.Sleep(pause);) pause = Measure();
  });
}

void DiskGauge::Stop() {
  loop_.Stop();
}

std::chrono::milliseconds DiskGauge::Measure() {
  const absl::StatusOr<DiskSpace> space = file_system_->Space(directory_);
  {
    const MutexLock lock(mutex_);
    space_ = space.ok() ? std::optional(*space) : std::nullopt;
  }
  if (!space.ok() || !unflushed_bytes_) {
    is_nearly_full_ = false;
    return kGaugeInterval;
  }
  const uint64_t needed = unflushed_bytes_() + DiskFloors(space->total_bytes).entries;
  is_nearly_full_ = space->free_bytes < needed;
  if (is_nearly_full_) return kGaugeInterval;
  return std::clamp(std::chrono::milliseconds((space->free_bytes - needed) / kMostBytesInAMillisecond),
                    kShortestGaugeInterval, kGaugeInterval);
}

std::optional<DiskSpace> DiskGauge::Space() const {
  const MutexLock lock(mutex_);
  return space_;
}

uint64_t DiskGauge::Reserve(const DiskSpace& space) const {
  return reserve_bytes_ != 0 ? reserve_bytes_ : DefaultDiskReserve(space.total_bytes);
}

}  // namespace terrane::replication
