#include "proxy/mongo/monitoring/profiler.h"

#include <algorithm>

#include "cluster/workload/filter_shape.h"
#include "common/runtime/log_writer.h"
#include "common/runtime/logging.h"
#include "document/extended_json.h"
#include "proxy/mongo/command.h"
#include "proxy/mongo/monitoring/shown_command.h"
#include "proxy/mongo/read/local_pipeline.h"

namespace terrane::mongo {
namespace {

constexpr size_t kMostProfileBytes = size_t{8} << 20;
constexpr size_t kMostProfiledDatabases = 10'000;

// What entries and lines have in common.
void AppendProfiledWork(const Command& command, const absl::Status& status, Builder* out) {
  const SearchWork work = command.call().work();
  out->Append("keysExamined", Narrow(work.keys)).Append("docsExamined", Narrow(work.documents));
  out->Append(command.name == "update"   ? "nMatched"
              : command.name == "delete" ? "ndeleted"
                                         : "nreturned",
              Narrow(work.matches));
  if (work.sorts) out->Append("hasSortStage", true);
  if (const std::string plan = PlanSummary(work); !plan.empty()) out->Append("planSummary", plan);
  if (!command.peer.application.empty()) out->Append("appName", command.peer.application);
  if (!status.ok()) out->Append("ok", 0).Append("errCode", static_cast<int32_t>(CodeOf(status)));
}

// Hides values as MongoDB's redactClientLogData does, except that of the field `kept`.
std::string WithHiddenValues(std::string_view bson, std::optional<std::string_view> kept = std::nullopt) {
  Builder hidden;
  for (const Field& field : Fields(bson)) {
    if (field.value.IsContainer()) {
      hidden.Append(field.name, Value(field.value.type(), WithHiddenValues(field.value.AsDocument())));
    } else if (field.name == kept) {
      hidden.AppendElement(field.element);
    } else {
      hidden.Append(field.name, "###");
    }
  }
  return hidden.Finish();
}

// `whole`: with all fields of the command, as the analyzers of mongod's log need it.
std::string SlowLine(const Command& command, const workload::Query& query, const absl::Status& status, int64_t ms,
                     bool whole) {
  const bool shows_statement = whole && (command.kind == Kind::kUpdate || command.kind == Kind::kDelete);
  const v1::QueryShape shape = workload::ShapeOf(query);
  Builder attributes = Object("type", OperationName(shows_statement ? command.kind : Kind::kCommand));
  attributes.Append("ns", shape.collection());
  if (whole) {
    const std::string shown = ShownCommand(command.request, command.kind, kLongCommandBytes);
    attributes.AppendDocument("command", WithHiddenValues(shown, command.name));
  } else {
    attributes.Append("command",
                      Object(query.operation, workload::Excerpt(query.collection)).Append("filter", shape.filter()));
  }
  AppendProfiledWork(command, status, &attributes);
  Builder line = Object("t", Value::Date(Clock::System()->Wall().count()))
                     .Append("s", "I")
                     .Append("c", shows_statement ? "WRITE" : "COMMAND");
  line.Append("id", 51803).Append("ctx", StrCat("conn", command.peer.id)).Append("msg", "Slow query");
  return document::ToRelaxedJson(line.Append("attr", attributes.Append("durationMillis", Narrow(ms))).Finish());
}

}  // namespace

std::string PlanSummary(const SearchWork& work) {
  std::string summary = work.scans ? "COLLSCAN" : "";
  for (const SearchWork::Index& index : work.indexes) {
    if (index.id != 0) StrAppend(&summary, summary.empty() ? "" : ", ", "IXSCAN ", index.name);
  }
  return summary.empty() && !work.indexes.empty() ? "IXSCAN _id_" : summary;
}

void Profiler::Note(const Command& command, const workload::Query& query, const absl::Status& status) {
  const std::chrono::nanoseconds lasted = Clock::System()->Now() - command.began;
  const int64_t ms = lasted / std::chrono::milliseconds(1);
  const bool is_slow = lasted >= command.shared.proxy.guard->operations().slow_from() && IsSampled();
  const bool is_logged = command.shared.verbosity.logs_commands();
  if (is_slow || is_logged) {
    KeepLine(SlowLine(command, query, status, ms, /*whole=*/false));
    if (OwnLogWriter* const log_of_mongod = LogWriterOfProcess())
      log_of_mongod->WriteLine(SlowLine(command, query, status, ms, /*whole=*/true));
  }
  if (is_logged) {
    LogDebug("mongo", "a command has ended",
             {{"operation", query.operation},
              {"collection", workload::CollectionOf(query)},
              {"filter", workload::ShapeOf(query.filter, /*json=*/false)},
              {"ms", ms},
              {"client", command.peer.address}});
  }
  if (!any_is_on_.load(std::memory_order_relaxed) || query.collection == kProfileCollection) return;
  const Setting setting = SettingOf(query.database);
  if (setting.level == 0 || (setting.level == 1 && setting.filter.empty() && !is_slow)) return;
  Builder entry = Object("_id", next_id_++).Append("op", OperationName(command.kind));
  entry.Append("ns", workload::CollectionOf(query));
  entry.AppendDocument("command", ShownCommand(command.request, command.kind, kLongCommandBytes));
  AppendProfiledWork(command, status, &entry);
  entry.Append("millis", Narrow(ms)).Append("ts", Value::Date(Clock::System()->Wall().count()));
  entry.Append("client", command.peer.address.substr(0, command.peer.address.rfind(':')));
  const access::MongoName name = command.shared.proxy.guard->users().MongoNameOf(command.user());
  Documents kept = {entry.Append("user", command.user().empty() ? "" : StrCat(name.user, "@", name.db)).Finish()};
  if ((setting.level == 2 || KeepMatches(setting.filter, &kept).ok()) && !kept.empty())
    Keep(query.database, std::move(kept.front()));
}

bool Profiler::IsSampled() {
  constexpr int64_t kSteps = 1'000'000;
  const MutexLock lock(mutex_);
  return static_cast<double>(random_.Between(0, kSteps - 1)) < sample_rate_ * kSteps;
}

void Profiler::Keep(std::string_view database, std::string entry) {
  const MutexLock lock(mutex_);
  bytes_ += entry.size();
  entries_.emplace_back(database, std::move(entry));
  for (; bytes_ > kMostProfileBytes; entries_.pop_front()) bytes_ -= entries_.front().second.size();
}

void Profiler::KeepLine(std::string line) {
  const MutexLock lock(mutex_);
  ++written_lines_;
  lines_.push_back({Clock::System()->Wall(), std::move(line)});
  if (lines_.size() > kMostLines) lines_.pop_front();
}

void Profiler::SetUsualLevel(int level) {
  const MutexLock lock(mutex_);
  usual_level_ = level;
  if (level > 0) any_is_on_ = true;
}

Profiler::Setting Profiler::SettingOf(std::string_view database) const {
  const MutexLock lock(mutex_);
  const auto found = settings_.find(database);
  return found == settings_.end() ? Setting{.level = usual_level_} : found->second;
}

absl::Status Profiler::Set(std::string_view database, Setting setting) {
  const MutexLock lock(mutex_);
  if (setting.level == usual_level_ && setting.filter.empty()) {
    settings_.erase(std::string(database));
  } else if (settings_.size() < kMostProfiledDatabases || settings_.contains(database)) {
    settings_[std::string(database)] = std::move(setting);
  } else {
    return Error(Code::kExceededMemoryLimit, "a proxy profiles up to ", kMostProfiledDatabases, " databases");
  }
  any_is_on_ = usual_level_ > 0 || !settings_.empty();
  return absl::OkStatus();
}

Documents Profiler::EntriesOf(std::string_view database) const {
  const MutexLock lock(mutex_);
  Documents documents;
  for (const auto& [of, entry] : entries_) {
    if (of == database) documents.push_back(entry);
  }
  return documents;
}

absl::Status Profiler::Drop(std::string_view database) {
  if (SettingOf(database).level > 0)
    return Error(Code::kIllegalOperation, "turn off profiling before dropping system.profile collection");
  const MutexLock lock(mutex_);
  for (const auto& [of, entry] : entries_) bytes_ -= of == database ? entry.size() : 0;
  std::erase_if(entries_, [database](const auto& entry) { return entry.first == database; });
  return absl::OkStatus();
}

std::pair<std::vector<Profiler::Line>, int64_t> Profiler::SlowLines() const {
  const MutexLock lock(mutex_);
  return {{lines_.begin(), lines_.end()}, written_lines_};
}

}  // namespace terrane::mongo
