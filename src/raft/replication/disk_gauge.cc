#include "raft/replication/disk_gauge.h"

#include <utility>

#include "common/base/disk.h"

namespace terrane::replication {
namespace {
constexpr std::chrono::milliseconds kGaugeInterval{200};
}  // namespace

DiskGauge::DiskGauge(FileSystem* file_system, std::filesystem::path directory, uint64_t reserve_bytes)
    : file_system_(file_system), directory_(std::move(directory)), reserve_bytes_(reserve_bytes) {
  Measure();
  loop_.Start([this] {
    while (loop_.Sleep(kGaugeInterval)) Measure();
  });
}

void DiskGauge::Stop() {
  loop_.Stop();
}

void DiskGauge::Measure() {
  const absl::StatusOr<DiskSpace> space = file_system_->Space(directory_);
  const MutexLock lock(mutex_);
  space_ = space.ok() ? std::optional(*space) : std::nullopt;
}

std::optional<DiskSpace> DiskGauge::Space() const {
  const MutexLock lock(mutex_);
  return space_;
}

uint64_t DiskGauge::Reserve(const DiskSpace& space) const {
  return reserve_bytes_ != 0 ? reserve_bytes_ : DefaultDiskReserve(space.total_bytes);
}

}  // namespace terrane::replication
