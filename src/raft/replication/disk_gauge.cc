#include "raft/replication/disk_gauge.h"

#include <algorithm>
#include <utility>

#include "common/base/disk.h"

namespace terrane::replication {
namespace {
constexpr std::chrono::milliseconds kGaugeInterval{200};
constexpr std::chrono::milliseconds kShortestGaugeInterval{20};
constexpr int64_t kMostBytesInAMillisecond = 1 << 20;
}  // namespace

DiskGauge::DiskGauge(FileSystem* file_system, std::filesystem::path directory, uint64_t reserve_bytes,
                     std::function<uint64_t()> unflushed_bytes)
    : file_system_(file_system),
      directory_(std::move(directory)),
      reserve_bytes_(reserve_bytes),
      unflushed_bytes_(std::move(unflushed_bytes)) {
  Measure([] { return 0; });
}

void DiskGauge::Start(std::function<uint64_t()> bytes_to_come) {
  loop_.Start([this, bytes_to_come = std::move(bytes_to_come)] {
    for (std::chrono::milliseconds pause = kShortestGaugeInterval; loop_.Sleep(pause);) pause = Measure(bytes_to_come);
  });
}

void DiskGauge::Stop() {
  loop_.Stop();
}

std::chrono::milliseconds DiskGauge::Measure(const std::function<uint64_t()>& bytes_to_come) {
  // It looks in the order in which an entry travels. So an entry may count twice, but is never missed.
  const int64_t noted = noted_bytes_;
  uint64_t needed = bytes_to_come();
  if (unflushed_bytes_) needed += unflushed_bytes_();
  const absl::StatusOr<DiskSpace> space = file_system_->Space(directory_);
  const bool has_limit = space.ok() && unflushed_bytes_;
  const int64_t room = has_limit ? static_cast<int64_t>(space->free_bytes) -
                                       static_cast<int64_t>(needed + DiskFloors(space->total_bytes).entries)
                                 : 0;
  most_noted_bytes_ = has_limit ? noted + room / kCopiesOfEntry : INT64_MAX;
  {
    const MutexLock lock(mutex_);
    space_ = space.ok() ? std::optional(*space) : std::nullopt;
  }
  if (room <= 0) return kGaugeInterval;
  return std::clamp(std::chrono::milliseconds(room / kMostBytesInAMillisecond), kShortestGaugeInterval, kGaugeInterval);
}

bool DiskGauge::HasRoomFor(uint64_t entry_bytes) {
  const bool has_room = noted_bytes_ + static_cast<int64_t>(entry_bytes) <= most_noted_bytes_;
  refused_bytes_ = has_room ? 0 : static_cast<int64_t>(entry_bytes);
  return has_room;
}

std::optional<DiskSpace> DiskGauge::Space() const {
  const MutexLock lock(mutex_);
  return space_;
}

uint64_t DiskGauge::Reserve(const DiskSpace& space) const {
  return reserve_bytes_ != 0 ? reserve_bytes_ : DefaultDiskReserve(space.total_bytes);
}

}  // namespace terrane::replication
