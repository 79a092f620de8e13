#include "proxy/mongo/concerns.h"

#include <algorithm>

#include "proxy/mongo/arguments.h"
#include "proxy/mongo/protocol/cluster_time.h"

namespace terrane::mongo {
namespace {

// A replica has one tag, its region. A set that asks for another one fits no replica.
void AddRegionsOfTags(ValueView sets, v1::ReadOptions* read) {
  constexpr char kNoRegion[] = "?";
  if (sets.type() != Type::kArray) return;
  for (const Field& set : Fields(sets.AsDocument())) {
    if (set.value.type() != Type::kDocument) continue;
    std::string_view region;
    for (const Field& tag : Fields(set.value.AsDocument())) {
      const bool is_region = tag.name == "region" && tag.value.type() == Type::kString && region.empty();
      region = is_region && !tag.value.AsString().empty() ? tag.value.AsString() : kNoRegion;
    }
    read->add_regions(std::string(region));
  }
}

}  // namespace

absl::Status ReadOptionsOf(std::string_view preference, std::string_view concern, v1::ReadOptions* read) {
  if (preference.empty() && concern.empty()) return absl::OkStatus();
  Arguments of_preference("$readPreference", preference);
  Arguments of_concern("readConcern", concern);
  const std::string_view mode = of_preference.Text("mode");
  const std::string_view level = of_concern.Text("level");
  TERRANE_RETURN_IF_ERROR(of_preference.status());
  TERRANE_RETURN_IF_ERROR(of_concern.status());
  const bool any_replica = mode == "secondary" || mode == "secondaryPreferred" || mode == "nearest";
  if (!any_replica && !mode.empty() && mode != "primary" && mode != "primaryPreferred") {
    return Error(Code::kFailedToParse, "$readPreference.mode is '", mode,
                 "'; expected primary, primaryPreferred, secondary, secondaryPreferred or nearest");
  }
  const bool local = level == "local" || level == "available";
  if (!local && !level.empty() && level != "majority" && level != "linearizable" && level != "snapshot") {
    return Error(Code::kInvalidOptions, "readConcern level '", level,
                 "' is not supported; expected local, available, majority, linearizable or snapshot");
  }
  const std::optional<ValueView> at = of_concern.Any("atClusterTime");
  if (at && at->type() != Type::kTimestamp)
    return Error(Code::kTypeMismatch, "readConcern.atClusterTime must be a timestamp");
  if (at && level != "snapshot")
    return Error(Code::kInvalidOptions, "readConcern.atClusterTime needs the level snapshot");
  if (const std::optional<ValueView> after = of_concern.Any("afterClusterTime"); after || level == "linearizable") {
    read->set_whole_commits(true);
    read->set_after_time(HybridTimeOf(after));
    return absl::OkStatus();
  }
  if (any_replica || mode == "primaryPreferred") {
    const int64_t seconds = of_preference.Any("maxStalenessSeconds").value_or(ValueView()).ToInt64().value_or(0);
    read->set_or_stale(true);
    read->set_max_staleness_ms(std::clamp<int64_t>(seconds, 0, INT32_MAX) * 1000);
    read->set_nearest(mode == "nearest");
    AddRegionsOfTags(of_preference.Any("tags").value_or(ValueView()), read);
    read->set_or_leader(mode == "secondaryPreferred" && !read->regions().empty());
  }
  read->set_mode(any_replica ? v1::FOLLOWER : local ? v1::LOCAL : v1::LINEARIZABLE);
  return absl::OkStatus();
}

absl::StatusOr<v1::Durability> DurabilityOf(std::string_view concern, bool in_transaction) {
  constexpr int64_t kMostReplicas = 5;
  if (concern.empty()) return v1::MAJORITY;
  Arguments fields("writeConcern", concern);
  const std::optional<ValueView> w = fields.Any("w");
  if (!w) return v1::MAJORITY;
  if (w->type() == Type::kString) {
    if (w->AsString() == "majority") return v1::MAJORITY;
    return Error(Code::kUnknownReplWriteConcern, "writeConcern.w is '", w->AsString(),
                 "'; expected a number or 'majority'");
  }
  const std::optional<int64_t> replicas = fields.Count("w");
  TERRANE_RETURN_IF_ERROR(WithCode(fields.status(), Code::kFailedToParse));
  if (in_transaction && replicas > kMostReplicas) {
    return Error(Code::kUnsatisfiableWriteConcern, "writeConcern.w is ", *replicas, ", but a shard has at most ",
                 kMostReplicas, " replicas");
  }
  return replicas <= 1 ? v1::LEADER : v1::MAJORITY;
}

}  // namespace terrane::mongo
