#include "metadata/balancer/policy.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_format.h"
#include "common/base/status.h"

namespace terrane::balancer {
namespace {

// Reads "06:30".
std::optional<std::chrono::minutes> ReadTimeOfDay(std::string_view text) {
  const auto digit = [&](size_t at) { return absl::ascii_isdigit(static_cast<unsigned char>(text[at])); };
  if (text.size() != 5 || text[2] != ':' || !digit(0) || !digit(1) || !digit(3) || !digit(4)) return std::nullopt;
  const int hours = (text[0] - '0') * 10 + text[1] - '0';
  const int minutes = (text[3] - '0') * 10 + text[4] - '0';
  if (hours > 23 || minutes > 59) return std::nullopt;
  return std::chrono::minutes(hours * 60 + minutes);
}

}  // namespace

absl::StatusOr<Window> Window::Parse(std::string_view text) {
  const size_t dash = text.find('-');
  const auto from = ReadTimeOfDay(text.substr(0, dash));
  const auto to = dash == std::string_view::npos ? std::nullopt : ReadTimeOfDay(text.substr(dash + 1));
  if (!from || !to || *from == *to)
    return InvalidArgument("must be two different times in UTC, such as 22:00-06:00, not \"", text, "\"");
  return Window{*from, *to};
}

bool Window::Contains(std::chrono::milliseconds wall) const {
  const std::chrono::milliseconds time = wall % std::chrono::days(1);
  return from < to ? time >= from && time < to : time >= from || time < to;
}

std::string Window::ToString() const {
  return absl::StrFormat("%02d:%02d-%02d:%02d UTC", from.count() / 60, from.count() % 60, to.count() / 60,
                         to.count() % 60);
}

std::string Policy::Describe(std::chrono::milliseconds wall) const {
  if (!enabled) return "off";
  if (restores) return "on, waits until the restore has finished (setting restore.unfinished)";
  if (!window) return "on";
  return StrCat(window->Contains(wall) ? "on, within its window " : "on, waits for its window ", window->ToString());
}

Policy ReadPolicy(const std::function<std::string(const std::string&)>& setting) {
  const auto number = [&](const char* name, int64_t otherwise, int64_t unit = 1) {
    int64_t value = 0;
    return absl::SimpleAtoi(setting(name), &value) ? value * unit : otherwise;
  };
  Policy policy;
  policy.enabled = setting(kEnabledSetting) == "on";
  if (const absl::StatusOr<Window> window = Window::Parse(setting(kWindowSetting)); window.ok())
    policy.window = *window;
  policy.restores = !setting("restore.unfinished").empty();
  policy.spreads = setting(kSpreadSetting) == "on" && !policy.restores;
  policy.moves_per_shard = number(kShardMovesSetting, policy.moves_per_shard);
  policy.moves_in_cluster = number(kClusterMovesSetting, policy.moves_in_cluster);
  policy.bytes_percent = number(kBytesPercentSetting, policy.bytes_percent);
  policy.load_percent = number(kLoadPercentSetting, policy.load_percent);
  policy.least_bytes = number(kLeastBytesSetting, policy.least_bytes, kMegabyte);
  policy.least_load = number(kLeastLoadSetting, policy.least_load);
  policy.rest = std::chrono::seconds(number(kRestSetting, policy.rest.count()));
  policy.merge_after = std::chrono::seconds(number(kMergeAfterSetting, policy.merge_after.count()));
  policy.chunk_bytes = number(kChunkSizeSetting, policy.chunk_bytes, kMegabyte);
  policy.folds = setting(kFoldSetting) != "off";
  policy.fold_after = std::chrono::seconds(number(kFoldAfterSetting, policy.fold_after.count()));
  policy.fold_bytes = number(kFoldSizeSetting, 0, kMegabyte);
  policy.disk_size = number(kDiskSizeSetting, 0, kMegabyte);
  policy.disk_limit_percent = number(kDiskLimitSetting, policy.disk_limit_percent);
  policy.disk_warn_percent = std::min(policy.disk_limit_percent, number(kDiskWarningSetting, policy.disk_warn_percent));
  policy.moves_at_warning = setting(kDiskActionSetting) == "move";
  return policy;
}

}  // namespace terrane::balancer
