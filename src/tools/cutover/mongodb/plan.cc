#include "tools/cutover/mongodb/plan.h"

#include <vector>

#include "absl/strings/str_join.h"
#include "common/base/status.h"
#include "common/base/suggest.h"
#include "document/extended_json.h"
#include "document/shard_key.h"
#include "tools/importer/mongo_uri.h"

namespace terrane::cutover::mongodb {
namespace {

using NameSet = std::set<std::string, std::less<>>;

absl::Status ReadPlanValue(document::ValueView value, std::string* text) {
  if (value.type() != document::Type::kString || value.AsString().empty() ||
      value.AsString().find('\0') != std::string::npos)
    return InvalidArgument("expected a string that is not empty");
  *text = value.AsString();
  return absl::OkStatus();
}

absl::Status ReadPlanValue(document::ValueView value, bool* flag) {
  if (value.type() != document::Type::kBool) return InvalidArgument("expected true or false");
  *flag = value.AsBool();
  return absl::OkStatus();
}

absl::Status ReadPlanValue(document::ValueView value, NameSet* names) {
  if (value.type() != document::Type::kArray) return InvalidArgument(R"(expected a list, such as ["shop"])");
  for (const document::Field& element : document::Fields(value.AsDocument())) {
    std::string name;
    TERRANE_RETURN_IF_ERROR(ReadPlanValue(element.value, &name));
    names->insert(std::move(name));
  }
  return absl::OkStatus();
}

absl::Status ReadPlanValue(document::ValueView value, int64_t least, int64_t most, int64_t* number) {
  const std::optional<int64_t> given = value.ToInt64();
  if (!given || *given < least || *given > most)
    return InvalidArgument("expected a whole number from ", least, " to ", most);
  *number = *given;
  return absl::OkStatus();
}

absl::Status ReadPlanSetting(const document::Field& setting, Plan* plan) {
  const auto& [name, value, element] = setting;
  if (name == "source") return ReadPlanValue(value, &plan->source);
  if (name == "name") return ReadPlanValue(value, &plan->name);
  if (name == "databases") return ReadPlanValue(value, &plan->databases);
  if (name == "leave_out") return ReadPlanValue(value, &plan->leave_out);
  if (name == "users") return ReadPlanValue(value, &plan->users);
  if (name == "write_block") return ReadPlanValue(value, &plan->write_block);
  if (name == "workers") return ReadPlanValue(value, 1, 64, &plan->workers);
  if (name == "slow_ms") return ReadPlanValue(value, 1, 60'000, &plan->slow_ms);
  if (name == "oplog_minutes") return ReadPlanValue(value, 0, 1'000'000, &plan->oplog_minutes);
  const std::vector<std::string> known = {"source",      "name",    "databases", "leave_out",    "users",
                                          "write_block", "workers", "slow_ms",   "oplog_minutes"};
  const std::string hint = DidYouMean(name, known);
  return InvalidArgument("no such setting", hint.empty() ? ". Settings: " + absl::StrJoin(known, ", ") : hint);
}

std::string PlanString(std::string_view text) {
  return document::ToRelaxedJson(document::Value::String(text));
}

std::string PlanList(const NameSet& names) {
  const auto quote = [](std::string* out, const std::string& name) { *out += PlanString(name); };
  return StrCat("[", absl::StrJoin(names, ", ", quote), "]");
}

}  // namespace

bool Plan::CoversDatabase(std::string_view database) const {
  return !database.empty() && !tools::IsServerDatabase(database) && database != kOwnDatabase &&
         !leave_out.contains(database) && (databases.empty() || databases.contains(database));
}

bool Plan::Covers(std::string_view collection) const {
  const std::string_view database = DatabaseIn(collection);
  const std::string_view rest = collection.substr(std::min(collection.size(), database.size() + 1));
  // Resharding builds such collections, and gives them their final names.
  const bool is_temporary = rest.starts_with("system.resharding.");
  return CoversDatabase(database) && !tools::IsServerCollection(rest) && !is_temporary &&
         !leave_out.contains(collection);
}

bool IsPlan(std::string_view json) {
  const absl::StatusOr<std::string> file = document::DocumentFromJson(json);
  if (!file.ok()) return json.find("\"mongodb://") != json.npos || json.find("\"mongodb+srv://") != json.npos;
  const std::optional<document::ValueView> source = document::FindDirect(*file, "source");
  return source && source->type() == document::Type::kString && tools::IsMongoUri(source->AsString());
}

absl::StatusOr<Plan> ParsePlan(std::string_view json) {
  constexpr size_t kLongestName = 64;
  TERRANE_ASSIGN_OR_RETURN(const std::string file, document::DocumentFromJson(json));
  Plan plan;
  std::set<std::string_view> seen;
  for (const document::Field& setting : document::Fields(file)) {
    if (!seen.insert(setting.name).second) return InvalidArgument(setting.name, ": it is there twice");
    TERRANE_RETURN_IF_ERROR(Annotate(ReadPlanSetting(setting, &plan), setting.name));
  }
  if (!tools::IsMongoUri(plan.source)) return InvalidArgument("source: expected mongodb://HOST:PORT");
  if (plan.name.size() > kLongestName) return InvalidArgument("name: expected at most ", kLongestName, " bytes");
  if (seen.contains("databases") && plan.databases.empty())
    return InvalidArgument("databases: expected at least one. Without this setting, all are copied");
  for (const std::string& database : plan.databases) {
    if (database.find('.') != std::string::npos || !plan.CoversDatabase(database))
      return InvalidArgument("databases: ", database, " is no database of an application, or is left out");
  }
  return plan;
}

std::string PlanText(const Plan& plan) {
  const Plan usual;
  std::vector<std::string> lines = {"\"source\": " + PlanString(plan.source)};
  if (plan.name != usual.name) lines.push_back("\"name\": " + PlanString(plan.name));
  if (!plan.databases.empty()) lines.push_back("\"databases\": " + PlanList(plan.databases));
  lines.push_back("\"leave_out\": " + PlanList(plan.leave_out));
  lines.push_back(StrCat("\"users\": ", plan.users ? "true" : "false"));
  lines.push_back(StrCat("\"write_block\": ", plan.write_block ? "true" : "false"));
  if (plan.workers != usual.workers) lines.push_back(StrCat("\"workers\": ", plan.workers));
  if (plan.slow_ms != usual.slow_ms) lines.push_back(StrCat("\"slow_ms\": ", plan.slow_ms));
  if (plan.oplog_minutes != usual.oplog_minutes) lines.push_back(StrCat("\"oplog_minutes\": ", plan.oplog_minutes));
  return StrCat("{\n  ", absl::StrJoin(lines, ",\n  "), "\n}");
}

int64_t FingerprintOf(const Plan& plan) {
  const Plan rules{
      .databases = plan.databases, .leave_out = plan.leave_out, .users = plan.users, .write_block = plan.write_block};
  return static_cast<int64_t>(document::HashValue(document::Value::String(PlanText(rules))) | 1);
}

}  // namespace terrane::cutover::mongodb
