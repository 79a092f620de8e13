#include "proxy/mongo/sharding/balancer_documents.h"

#include <algorithm>

#include "absl/strings/numbers.h"
#include "proxy/mongo/arguments.h"
#include "proxy/mongo/sharding/key_index.h"
#include "proxy/schema_bson.h"

namespace terrane::mongo {
namespace {

constexpr char kBalancerWindow[] = "balancer.window";
constexpr char kBalancerChunkSize[] = "balancer.chunk_mb";
constexpr char kBalancerMergeDelay[] = "balancer.merge_after_seconds";
constexpr char kLongestMergeDelay[] = "1000000000";

// Empty: it has its default.
std::string ValueOfSetting(const v1::ListSettingsResponse& settings, const std::string& name) {
  const auto found = settings.settings().find(name);
  return found == settings.settings().end() ? "" : found->second;
}

std::string ReadActiveWindow(Arguments& balancer) {
  if (!balancer.Any("activeWindow")) return "";
  Arguments window("activeWindow", balancer.Document("activeWindow"));
  const auto read = [&window](std::string_view name) {
    window.Require(name);
    return StrCat(window.Text(name).find(':') == 1 ? "0" : "", window.Text(name));
  };
  std::string text = StrCat(read("start"), "-", read("stop"));
  balancer.Fail(window.Finish());
  return text;
}

void ReadBalancerChanges(Arguments& old, Arguments& fields, SettingChanges* changes) {
  if (std::string window = ReadActiveWindow(fields); window != ReadActiveWindow(old))
    changes->emplace_back(kBalancerWindow, std::move(window));
  const std::string_view mode = fields.Text("mode");
  if (!mode.empty() && mode != "full" && mode != "off")
    fields.Fail(Error(Code::kBadValue, "mode is '", mode, "'; expected full or off"));
  // Either field switches it.
  const bool was_stopped = old.Flag("stopped");
  if (fields.Flag("stopped") != was_stopped || mode == (was_stopped ? "full" : "off"))
    changes->emplace_back(kBalancerSwitch, was_stopped ? "on" : "off");
  fields.Refuse({"_secondaryThrottle", "_waitForDelete", "attemptToBalanceJumboChunks"});
}

}  // namespace

bool IsBalancerOn(const v1::ListSettingsResponse& settings) {
  return ValueOfSetting(settings, kBalancerSwitch) == "on";
}

int64_t UsualChunkMegabytes(const v1::ListSettingsResponse& settings) {
  int64_t megabytes = 0;
  for (const v1::SettingInfo& setting : settings.known()) {
    if (setting.name() == kBalancerChunkSize && absl::SimpleAtoi(setting.value(), &megabytes)) break;
  }
  return megabytes;
}

Documents SettingDocuments(const v1::ListSettingsResponse& settings) {
  const bool on = IsBalancerOn(settings);
  Builder balancer = Object("_id", "balancer").Append("stopped", !on).Append("mode", on ? "full" : "off");
  if (const std::string window = ValueOfSetting(settings, kBalancerWindow); !window.empty()) {
    const size_t dash = window.find('-');
    balancer.Append("activeWindow", Object("start", window.substr(0, dash)).Append("stop", window.substr(dash + 1)));
  }
  const bool merges = ValueOfSetting(settings, kBalancerMergeDelay) != kLongestMergeDelay;
  Documents documents = {balancer.Finish(), Object("_id", "autosplit").Append("enabled", on).Finish(),
                         Object("_id", "automerge").Append("enabled", merges).Finish()};
  if (!ValueOfSetting(settings, kBalancerChunkSize).empty())
    documents.push_back(Object("_id", "chunksize").Append("value", Narrow(UsualChunkMegabytes(settings))).Finish());
  return documents;
}

absl::StatusOr<SettingChanges> ChangesOfSettings(std::string_view before, std::string_view after) {
  Arguments old("config.settings", before), fields("config.settings", after);
  const std::string_view id = fields.Text("_id");
  SettingChanges changes;
  if (id == "balancer") {
    ReadBalancerChanges(old, fields, &changes);
  } else if (id == "chunksize") {
    const std::optional<int64_t> megabytes = fields.Count("value");
    changes.emplace_back(kBalancerChunkSize, megabytes ? StrCat(*megabytes) : "");
  } else if (id == "automerge") {
    if (const bool merges = fields.Flag("enabled", true); merges != old.Flag("enabled"))
      changes.emplace_back(kBalancerMergeDelay, merges ? "" : kLongestMergeDelay);
  } else {
    return Error(Code::kNotImplemented, "'", id,
                 "' of config.settings cannot be changed; only balancer, chunksize and automerge can");
  }
  TERRANE_RETURN_IF_ERROR(fields.Finish());
  return changes;
}

std::string CollectionDocument(const v1::Collection& record) {
  Builder entry = Object("_id", record.name())
                      .Append("uuid", proxy::UuidOf(CollectionId(record.id())))
                      .AppendDocument("key", record.shard_key());
  // Tools look for the chunks by `uuid` if there is a timestamp.
  entry.Append("timestamp", Value::Timestamp(static_cast<uint32_t>(record.epoch()), 0));
  const auto is_on_key = [&record](const v1::Index& index) { return MakesKeyUnique(index, record.shard_key()); };
  const v1::BalancingOptions& options = record.balancing();
  entry.Append("unique", std::ranges::any_of(record.indexes(), is_on_key)).Append("noBalance", options.off());
  if (options.never_merge()) entry.Append("enableAutoMerge", false);
  if (options.chunk_bytes() != 0) entry.Append("maxChunkSizeBytes", options.chunk_bytes());
  return entry.Finish();
}

absl::StatusOr<v1::BalancingOptions> ChangesOfBalancing(std::string_view before, std::string_view after) {
  Arguments old("config.collections", before), fields("config.collections", after);
  for (const std::string_view name : {"_id", "uuid", "key", "timestamp", "unique"}) {
    if (!document::Equal(fields.Any(name).value_or(ValueView()), old.Any(name).value_or(ValueView())))
      return Error(Code::kImmutableField, "field '", name, "' of config.collections cannot be changed");
  }
  v1::BalancingOptions options;
  if (const bool off = fields.Flag("noBalance"); off != old.Flag("noBalance")) options.set_off(off);
  if (const bool merges = fields.Flag("enableAutoMerge", true); merges != old.Flag("enableAutoMerge", true))
    options.set_never_merge(!merges);
  if (const auto bytes = fields.Count("maxChunkSizeBytes"); bytes != old.Count("maxChunkSizeBytes"))
    options.set_chunk_bytes(bytes.value_or(0));
  TERRANE_RETURN_IF_ERROR(fields.Finish());
  return options;
}

}  // namespace terrane::mongo
