#include "metadata/settings.h"

#include <charconv>

#include "absl/strings/str_join.h"
#include "cluster/access/login_mode.h"
#include "common/base/status.h"
#include "common/base/suggest.h"
#include "common/limits/certificate_setting.h"
#include "common/limits/compatibility.h"
#include "common/limits/region_names.h"
#include "common/limits/request_settings.h"
#include "metadata/balancer/policy.h"
#include "metadata/health/last_backup.h"
#include "metadata/node_planner/policy.h"
#include "metadata/reshard/reshard_plan.h"
#include "migration/coordinator.h"
#include "migration/stages.h"

namespace terrane::metadata {
namespace {

template <int64_t least, int64_t most>
absl::Status CheckNumber(const std::string& value) {
  int64_t number = 0;
  const auto parsed = std::from_chars(value.data(), value.data() + value.size(), number);
  if (parsed.ec != std::errc() || parsed.ptr != value.data() + value.size() || number < least || number > most)
    return InvalidArgument("must be a whole number from ", least, " to ", most, ", not \"", value, "\"");
  return absl::OkStatus();
}

absl::Status CheckOnOrOff(const std::string& value) {
  return value == "on" || value == "off" ? absl::OkStatus() : InvalidArgument("must be on or off, not \"", value, "\"");
}

absl::Status CheckCopyCount(const std::string& value) {
  if (value == "1" || value == "3" || value == "5") return absl::OkStatus();
  return InvalidArgument("must be 1, 3 or 5, not \"", value, "\"");
}

absl::Status CheckCompatibility(const std::string& value) {
  if (value == kCompatibleWithVersion01 || value == kCompatibleWithMongoDb) return absl::OkStatus();
  return InvalidArgument("must be 0.1 or mongodb, not \"", value, "\"");
}

absl::Status CheckAnyOrBound(const std::string& value) {
  if (value == kAnyCertificates || value == kBoundCertificates) return absl::OkStatus();
  return InvalidArgument("must be any or bound, not \"", value, "\"");
}

absl::Status CheckReadConcern(const std::string& value) {
  if (value == "local" || value == "available" || value == "majority") return absl::OkStatus();
  return InvalidArgument("must be local, available or majority, not \"", value, "\"");
}

absl::Status CheckWriteConcern(const std::string& value) {
  if (value == "majority" || CheckNumber<1, 5>(value).ok()) return absl::OkStatus();
  return InvalidArgument("must be majority or a number from 1 to 5, not \"", value, "\"");
}

absl::Status CheckRegions(const std::string& value) {
  return ParseRegions(value).status();
}

absl::Status CheckRegionCounts(const std::string& value) {
  return ParseRegionCounts(value).status();
}

absl::Status CheckWindow(const std::string& value) {
  return balancer::Window::Parse(value).status();
}

absl::Status CheckDiskAction(const std::string& value) {
  if (value == "warn" || value == "move") return absl::OkStatus();
  return InvalidArgument("must be warn or move, not \"", value, "\"");
}

absl::Status CheckPause(const std::string& value) {
  migration::Stage stage;
  const bool within_fencing = value == "fencing.complete" || value == "fencing.read_fence" || value == "fencing.commit";
  if (within_fencing || migration::ParseStage(value, &stage)) return absl::OkStatus();
  return InvalidArgument(
      "must be the name of a stage, or fencing.complete, fencing.read_fence or fencing.commit, not \"", value, "\"");
}

struct Setting {
  std::string name;
  std::string default_value;
  std::string description;
  absl::Status (*check)(const std::string& value);
  bool hidden = false;  // listed only while it is set
};

// Sorted by name.
const std::vector<Setting>& Settings() {
  constexpr migration::Limits kUsual;
  constexpr balancer::Policy kPolicy;
  static const auto* settings = new std::vector<Setting>{
      {kBackupWarningSetting, StrCat(kUsualBackupWarning.count()),
       "From which age of the last backup terrane status warns, up to 1000000000. 0: never.",
       CheckNumber<0, 1'000'000'000>},
      {balancer::kBytesPercentSetting, StrCat(kPolicy.bytes_percent),
       "By how many percent the bytes of a shard may differ from the mean, 1 to 1000.", CheckNumber<1, 1000>},
      {balancer::kChunkSizeSetting, StrCat(kPolicy.chunk_bytes / balancer::kMegabyte),
       "Above how many MB the balancer splits a chunk, 1 to 1000000.", CheckNumber<1, 1'000'000>},
      {balancer::kEnabledSetting, "off", "Whether chunks move, split and merge by themselves, on or off.",
       CheckOnOrOff},
      {balancer::kFoldSetting, "on",
       "Whether a shard's small copies of a collection are folded into large ones, on or off.", CheckOnOrOff},
      {balancer::kFoldAfterSetting, StrCat(kPolicy.fold_after.count()),
       "For how many seconds a collection's chunks on a shard must be still before a fold, 0 to 1000000.",
       CheckNumber<0, 1'000'000>},
      {balancer::kFoldSizeSetting, "0",
       "The most MB that a fold or a batch of moves puts into one copy. 0: a 32nd of the disk.",
       CheckNumber<0, 1'000'000'000>},
      {balancer::kLeastBytesSetting, StrCat(kPolicy.least_bytes / balancer::kMegabyte),
       "By how many MB a shard may always differ from the mean, 1 to 1000000.", CheckNumber<1, 1'000'000>},
      {balancer::kLeastLoadSetting, StrCat(kPolicy.least_load),
       "By how many requests/s a shard may always differ from the mean, 1 to 10000000.", CheckNumber<1, 10'000'000>},
      {balancer::kLoadPercentSetting, StrCat(kPolicy.load_percent),
       "By how many percent the requests of a shard may differ from the mean, 1 to 1000.", CheckNumber<1, 1000>},
      {balancer::kMergeAfterSetting, StrCat(kPolicy.merge_after.count()),
       "For how many seconds a new or split chunk is not merged, 0 to 1000000000.", CheckNumber<0, 1'000'000'000>},
      {balancer::kClusterMovesSetting, StrCat(kPolicy.moves_in_cluster),
       "The balancer begins no move while so many run, 1 to 1000.", CheckNumber<1, 1000>},
      {balancer::kShardMovesSetting, StrCat(kPolicy.moves_per_shard),
       "The balancer begins no move on a shard that has so many, 1 to 64.", CheckNumber<1, 64>},
      {balancer::kRestSetting, StrCat(kPolicy.rest.count()),
       "For how many seconds the balancer leaves a chunk after its move, 0 to 1000000.", CheckNumber<0, 1'000'000>},
      {balancer::kSpreadSetting, "off", "Whether the balancer spreads large unsharded collections, on or off.",
       CheckOnOrOff},
      {balancer::kWindowSetting, "", "When the balancer begins moves, in UTC, such as 22:00-06:00.", CheckWindow},
      {balancer::kCopiesSetting, "",
       "How many voters a shard needs to get chunks: 1, 3 or 5. Empty: as the data has now.", CheckCopyCount},
      {kCompatibilitySetting, kCompatibleWithVersion01,
       "Whose answers drivers get where Terrane 0.1 and MongoDB differ: 0.1 or mongodb.", CheckCompatibility},
      {balancer::kDiskActionSetting, "warn", "What follows the warning about a disk: warn, or move chunks away.",
       CheckDiskAction},
      {balancer::kDiskLimitSetting, StrCat(kPolicy.disk_limit_percent),
       "How much of its disk the balancer lets a shard use, 1 to 100.", CheckNumber<1, 100>},
      {balancer::kDiskSizeSetting, "0", "The MB of documents that count as a full disk. 0: the real disk counts.",
       CheckNumber<0, 1'000'000'000>},
      {balancer::kDiskWarningSetting, StrCat(kPolicy.disk_warn_percent),
       "From how much of a disk on terrane status warns, 1 to 100.", CheckNumber<1, 100>},
      {kReadConcernSetting, "", "The read concern of drivers that name none: local, available or majority.",
       CheckReadConcern},
      {kWriteConcernSetting, "majority", "The w of drivers that name none: majority, or 1 to 5.", CheckWriteConcern},
      {kWriteTimeoutSetting, "0", "The wtimeout of drivers that name no w. 0: none.", CheckNumber<0, INT32_MAX>},
      {migration::kAddedLatencySetting, StrCat(kUsual.added_latency_ms),
       "How many ms moves may add to the 99th percentile of reads, and of writes, 0 to 60000.", CheckNumber<0, 60'000>},
      {migration::kGiveUpSetting, StrCat(kUsual.give_up.count()),
       "After how many seconds without an answer a move gives up a shard, 1 to 86400.", CheckNumber<1, 86'400>},
      {migration::kGovernorSetting, "on", "Whether moves slow down when they delay requests, on or off.", CheckOnOrOff},
      {migration::kLeastRateSetting, StrCat(kUsual.least_mb_per_s),
       "The MB/s that the moves of a replica always get, 1 to 100000. Unless set, at least 8 for each core.",
       CheckNumber<1, 100'000>},
      {migration::kClusterRateSetting, "0", "The MB/s that all moves together may copy, up to 100000. 0: no limit.",
       CheckNumber<0, 100'000>},
      {migration::kShardRateSetting, "0", "The MB/s that may leave or reach one shard, up to 100000. 0: no limit.",
       CheckNumber<0, 100'000>},
      {migration::kMovesInClusterSetting, StrCat(kUsual.moves_in_cluster),
       "How many moves may run at the same time, 1 to 1000.", CheckNumber<1, 1000>},
      {std::string(migration::kMovesPerShardSetting), StrCat(kUsual.moves_per_shard),
       "How many moves may leave or reach one shard at the same time, 1 to 64.", CheckNumber<1, 64>},
      {node_planner::kAutomaticSetting, "off",
       "Whether lost copies are restored, spares become shards and leaders spread, on or off.", CheckOnOrOff},
      {node_planner::kReplaceAfterSetting, StrCat(node_planner::Policy().replace_after.count()),
       "After how many seconds a silent node is replaced, 5 to 1000000.", CheckNumber<5, 1'000'000>},
      {node_planner::kSparesSetting, "0", "How many spares do not become new shards, 0 to 10000.",
       CheckNumber<0, 10'000>},
      {node_planner::kNonVotersSetting, "", "How many non-voters each shard has in which regions, such as ap=2,us=1.",
       CheckRegionCounts},
      {node_planner::kPreferredRegionsSetting, "", "The regions for leaders, the best one first, such as eu,us.",
       CheckRegions},
      {node_planner::kVotingRegionsSetting, "",
       "The regions for voters. Empty: all; but not those with non-voters, if three others remain.", CheckRegions},
      {kTransactionWaitSetting, StrCat(kUsualTransactionWait.count()),
       "For how many seconds a resharding tries to switch between transactions, 0 to 86400.", CheckNumber<0, 86'400>},
      {"restore.unfinished", "", "The backup that terrane restore has begun to bring in.",
       [](const std::string&) { return absl::OkStatus(); }, /*hidden=*/true},
      {kCertificatesSetting, kAnyCertificates,
       "Which certificates without a kind count: any, or only those bound to a user or node.", CheckAnyOrBound},
      {access::kSha1Setting, "off", "Whether drivers may log in with SCRAM-SHA-1, on or off.", CheckOnOrOff},
      {std::string(migration::kPauseAtSetting), "", "For tests: the stage in which moves wait.", CheckPause,
       /*hidden=*/true},
      {kWriteLocksSetting, "", "The locks of db.fsyncLock(). Writes wait until it is empty.",
       [](const std::string&) { return absl::OkStatus(); }, /*hidden=*/true},
  };
  return *settings;
}

}  // namespace

absl::Status CheckSetting(const std::string& name, const std::string& value) {
  std::vector<std::string> names;
  for (const Setting& setting : Settings()) {
    if (setting.name == name) return value.empty() ? absl::OkStatus() : Annotate(setting.check(value), name);
    if (!setting.hidden) names.push_back(setting.name);
  }
  const std::string mean = DidYouMean(name, names);
  if (!mean.empty()) return InvalidArgument("no setting ", name, mean);
  return InvalidArgument("no setting ", name, ". Settings: ", absl::StrJoin(names, ", "));
}

absl::Status CheckMostCopies(const std::string& name, const std::string& value, const node_planner::Policy& present) {
  const bool is_of_voters = name == balancer::kCopiesSetting;
  if (value.empty() || (!is_of_voters && name != node_planner::kNonVotersSetting)) return absl::OkStatus();
  const int voters = is_of_voters ? value[0] - '0' : present.copies;
  int non_voters = 0;
  for (const auto& [region, count] :
       is_of_voters ? present.non_voters : ParseRegionCounts(value).value_or(present.non_voters))
    non_voters += count;
  if (voters + non_voters <= node_planner::kMostCopies) return absl::OkStatus();
  return InvalidArgument(name, ": a shard would have ", voters, " voters and ", non_voters,
                         " non-voters, and the limit is ", node_planner::kMostCopies, " copies");
}

absl::Status CheckOtherSettings(const v1::SetSettingRequest& request) {
  const std::string group = request.name().substr(0, request.name().find('.') + 1);
  for (const v1::SettingValue& other : request.others()) {
    if ((group != "drivers." && group != "balancer.") || !other.name().starts_with(group))
      return InvalidArgument("others: only settings that all begin with drivers. or with balancer. change together");
    TERRANE_RETURN_IF_ERROR(Annotate(CheckSetting(other.name(), other.value()), "others"));
  }
  return absl::OkStatus();
}

std::vector<v1::SettingInfo> DescribeSettings(const std::map<std::string, std::string, std::less<>>& set) {
  std::vector<v1::SettingInfo> known;
  for (const Setting& setting : Settings()) {
    const auto value = set.find(setting.name);
    if (setting.hidden && value == set.end()) continue;
    v1::SettingInfo& info = known.emplace_back();
    info.set_name(setting.name);
    info.set_value(value == set.end() ? setting.default_value : value->second);
    info.set_default_value(setting.default_value);
    info.set_description(setting.description);
  }
  return known;
}

}  // namespace terrane::metadata
