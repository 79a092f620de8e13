// What the settings of the cluster (docs/reference/settings.md) ask of the balancer. Pure.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace terrane::balancer {

inline constexpr char kCopiesSetting[] = "cluster.copies";
inline constexpr char kEnabledSetting[] = "balancer.enabled";
inline constexpr char kSpreadSetting[] = "balancer.spread";
inline constexpr char kWindowSetting[] = "balancer.window";
inline constexpr char kShardMovesSetting[] = "balancer.moves_per_shard";
inline constexpr char kClusterMovesSetting[] = "balancer.moves_in_cluster";
inline constexpr char kBytesPercentSetting[] = "balancer.bytes_percent";
inline constexpr char kLoadPercentSetting[] = "balancer.load_percent";
inline constexpr char kLeastBytesSetting[] = "balancer.least_mb";
inline constexpr char kLeastLoadSetting[] = "balancer.least_requests_per_s";
inline constexpr char kRestSetting[] = "balancer.rest_seconds";
inline constexpr char kMergeAfterSetting[] = "balancer.merge_after_seconds";
inline constexpr char kChunkSizeSetting[] = "balancer.chunk_mb";
inline constexpr char kFoldSetting[] = "balancer.fold";
inline constexpr char kFoldAfterSetting[] = "balancer.fold_after_seconds";
inline constexpr char kFoldSizeSetting[] = "balancer.fold_mb";
inline constexpr char kDiskSizeSetting[] = "disk.size_mb";
inline constexpr char kDiskLimitSetting[] = "disk.limit_percent";
inline constexpr char kDiskWarningSetting[] = "disk.warn_percent";
inline constexpr char kDiskActionSetting[] = "disk.action";

inline constexpr int64_t kMegabyte = 1'000'000;

// A time of each day, in UTC. It may reach past midnight.
struct Window {
  std::chrono::minutes from{0};
  std::chrono::minutes to{0};

  // Reads "22:00-06:00".
  static absl::StatusOr<Window> Parse(std::string_view text);
  bool Contains(std::chrono::milliseconds wall) const;
  std::string ToString() const;
};

struct Policy {
  bool enabled = false;
  bool spreads = false;
  bool batches = false;   // the feature level lets moves fill one copy together
  bool restores = false;  // a restore has not finished, and counts on its chunks
  std::optional<Window> window;
  int64_t moves_per_shard = 2;
  int64_t moves_in_cluster = 32;
  // A shard may differ from the mean by this percentage, and always by the least amount.
  int64_t bytes_percent = 5;
  int64_t load_percent = 10;
  int64_t least_bytes = 32 * kMegabyte;
  int64_t least_load = 500;
  std::chrono::seconds rest{600};
  std::chrono::seconds merge_after{3600};
  int64_t chunk_bytes = 1000 * kMegabyte;
  bool folds = true;
  std::chrono::seconds fold_after{600};
  int64_t fold_bytes = 0;  // 0: a share of the disk
  int64_t disk_size = 0;   // 0: the real disk counts, with all its files
  int64_t disk_limit_percent = 85;
  int64_t disk_warn_percent = 70;
  bool moves_at_warning = false;

  // Whether the balancer works by itself at this time. Drains do not depend on it.
  bool Works(std::chrono::milliseconds wall) const {
    return enabled && !restores && (!window || window->Contains(wall));
  }
  // Folds change no owner, so they do not depend on `enabled`.
  bool Folds(std::chrono::milliseconds wall) const { return folds && !restores && (!window || window->Contains(wall)); }
  // "on", "off", "on, waits for its window 22:00-06:00 UTC"
  std::string Describe(std::chrono::milliseconds wall) const;
};

// `setting` returns "" for the default.
Policy ReadPolicy(const std::function<std::string(const std::string&)>& setting);

}  // namespace terrane::balancer
