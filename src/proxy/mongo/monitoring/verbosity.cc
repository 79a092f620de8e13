#include "proxy/mongo/monitoring/verbosity.h"

#include <algorithm>

#include "absl/strings/str_split.h"
#include "common/runtime/log_control.h"
#include "common/runtime/logging.h"
#include "proxy/mongo/protocol/errors.h"

namespace terrane::mongo {
namespace {

constexpr std::string_view kLogComponents =
    "accessControl assert command control executor ftdc geo index network network.asio network.bridge "
    "network.connectionPool query query.rejected queryStats replication replication.election replication.heartbeats "
    "replication.initialSync replication.rollback sharding sharding.migration sharding.rangeDeleter sharding.reshard "
    "sharding.shardingCatalogRefresh storage storage.journal storage.recovery storage.wt tracking transaction write";

absl::Status ChangeLogLevels(const std::string& path, ValueView change, Verbosity::Levels* levels) {
  constexpr int64_t kGreatestLevel = 5;
  if (!levels->contains(path)) return Error(Code::kBadValue, "Invalid component name default.", path);
  if (change.type() != Type::kDocument) {
    const int64_t least = path.empty() ? 0 : -1;
    const std::optional<int64_t> level = change.ToInt64();
    if (!level || *level < least)
      return Error(Code::kBadValue, "a verbosity must be a whole number from ", least, " to ", kGreatestLevel);
    (*levels)[path] = static_cast<int32_t>(std::min(*level, kGreatestLevel));
    return absl::OkStatus();
  }
  for (const Field& field : Fields(change.AsDocument())) {
    const std::string inner = field.name == "verbosity" ? path : StrCat(path, path.empty() ? "" : ".", field.name);
    TERRANE_RETURN_IF_ERROR(ChangeLogLevels(inner, field.value, levels));
  }
  return absl::OkStatus();
}

Builder ShowLogLevels(const std::string& path, const Verbosity::Levels& levels) {
  const std::string prefix = path.empty() ? "" : path + ".";
  Builder shown = Object("verbosity", levels.at(path));
  for (const auto& [other, level] : levels) {
    if (other != path && other.starts_with(prefix) && other.find('.', prefix.size()) == std::string::npos)
      shown.Append(other.substr(prefix.size()), ShowLogLevels(other, levels));
  }
  return shown;
}

}  // namespace

Verbosity::Verbosity() {
  levels_[""] = LogEnabled(LogLevel::kDebug) ? 1 : 0;
  for (const absl::string_view path : absl::StrSplit(ToAbsl(kLogComponents), ' ')) levels_[std::string(path)] = -1;
}

absl::Status Verbosity::Change(ValueView change) {
  const MutexLock lock(mutex_);
  Levels next = levels_;
  TERRANE_RETURN_IF_ERROR(ChangeLogLevels("", change, &next));
  levels_ = std::move(next);
  const auto is_on = [this](const char* path) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return (levels_[path] < 0 ? levels_[""] : levels_[path]) > 0;
  };
  logs_commands_ = is_on("command") || is_on("query") || is_on("write");
  SetDebugLogging(std::ranges::any_of(levels_, [](const auto& entry) { return entry.second > 0; }));
  return absl::OkStatus();
}

Builder Verbosity::Show() const {
  const MutexLock lock(mutex_);
  return ShowLogLevels("", levels_);
}

int32_t Verbosity::OfRoot() const {
  const MutexLock lock(mutex_);
  return levels_.at("");
}

}  // namespace terrane::mongo
