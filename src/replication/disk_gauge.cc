#include "replication/disk_gauge.h"

#include <utility>

#include "common/disk.h"

namespace terrane::replication {
namespace {
constexpr std::chrono::milliseconds kGaugeInterval{200};
}  // namespace

DiskGauge::DiskGauge(FileSystem* file_system, std::filesystem::path directory, uint64_t reserve_bytes)
    : file_system_(file_system), directory_(std::move(directory)), reserve_bytes_(reserve_bytes) {
  Measure();
  thread_ = std::thread([this] {
    std::unique_lock lock(mutex_);
    while (!wake_.wait_for(lock, kGaugeInterval, [this] { return stop_; })) {
      lock.unlock();
      Measure();
      lock.lock();
    }
  });
}

void DiskGauge::Stop() {
  {
    const std::lock_guard lock(mutex_);
    stop_ = true;
  }
  wake_.notify_one();
  if (thread_.joinable()) thread_.join();
}

void DiskGauge::Measure() {
  const absl::StatusOr<DiskSpace> space = file_system_->Space(directory_);
  const std::lock_guard lock(mutex_);
  space_ = space.ok() ? std::optional(*space) : std::nullopt;
}

std::optional<DiskSpace> DiskGauge::Space() const {
  const std::lock_guard lock(mutex_);
  return space_;
}

uint64_t DiskGauge::Reserve(const DiskSpace& space) const {
  return reserve_bytes_ != 0 ? reserve_bytes_ : DefaultDiskReserve(space.total_bytes);
}

}  // namespace terrane::replication
