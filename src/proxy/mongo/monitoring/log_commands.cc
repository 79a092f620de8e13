// getLog and logRotate.
#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/time/time.h"
#include "cluster/health/redaction.h"
#include "common/runtime/log_control.h"
#include "common/runtime/logging.h"
#include "common/runtime/process_record.h"
#include "document/extended_json.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/commands.h"

namespace terrane::mongo {
namespace {

// Removes the first key=value of a redacted line, and returns the value without its quotes.
std::string TakeLogValue(std::string_view* line) {
  line->remove_prefix(std::min(line->size(), line->find('=') + 1));
  const size_t quotes = line->starts_with('"') ? 1 : 0;
  const size_t end = std::min(line->size(), line->find(quotes == 0 ? ' ' : '"', quotes));
  std::string value(line->substr(quotes, end - quotes));
  line->remove_prefix(std::min(line->size(), end + quotes + 1));
  return value;
}

// Adds the last lines of the process, without what may quote data. Returns how many it has written.
int64_t AddLinesOfProcess(std::vector<Profiler::Line>* lines) {
  for (const std::string& recorded : ProcessRecord::OfProcess().LogLines()) {
    const std::string redacted = health::RedactLogLine(recorded);
    std::string_view rest = redacted;
    absl::Time time;
    if (!absl::ParseTime(absl::RFC3339_full, TakeLogValue(&rest), &time, nullptr)) continue;
    const std::string level = absl::AsciiStrToUpper(TakeLogValue(&rest));
    const std::string component = TakeLogValue(&rest);
    if (component == "slow") continue;  // the profiler has these in MongoDB's form
    const WallTime wall(absl::ToUnixMillis(time));
    Builder line = Object("t", Value::Date(wall.count())).Append("s", level.substr(0, 1));
    line.Append("c", absl::AsciiStrToUpper(component)).Append("ctx", component).Append("msg", TakeLogValue(&rest));
    lines->push_back({wall, document::ToRelaxedJson(line.Append("attr", Object("fields", rest)).Finish())});
  }
  return ProcessRecord::OfProcess().LinesWritten();
}

void AppendGlobalLog(Command& command) {
  auto [lines, written] = command.shared.profiler.SlowLines();
  if (command.FollowsMongoDb()) written += AddLinesOfProcess(&lines);
  std::ranges::stable_sort(lines, {}, &Profiler::Line::time);
  ArrayBuilder log;
  for (size_t i = lines.size() - std::min(lines.size(), Profiler::kMostLines); i < lines.size(); ++i)
    log.Add(lines[i].json);
  command.reply.Append("totalLinesWritten", Narrow(written)).Append("log", log);
}

}  // namespace

absl::Status GetLog(Command& command) {
  const std::string_view name = command.arguments.Text(command.name);
  TERRANE_RETURN_IF_ERROR(command.arguments.status());
  if (name == "*") {
    command.reply.Append("names", ArrayBuilder().Add("global").Add("startupWarnings"));
  } else if (name == "global" && command.account().grants.Allow({access::action::kGetLog})) {
    AppendGlobalLog(command);
  } else if (name == "global" || name == "startupWarnings") {
    command.reply.Append("totalLinesWritten", 0).Append("log", ArrayBuilder());
  } else {
    return Error(Code::kOperationFailed, "No log named '", name, "'");
  }
  return absl::OkStatus();
}

Task LogRotate(Command& command) {
  const std::string_view which = command.value.type() == Type::kString ? command.value.AsString() : "";
  if (!which.empty() && which != "server" && which != "audit")
    co_return Error(Code::kBadValue, "logRotate is '", which, "'; expected 1, 'server' or 'audit'");
  const std::function<absl::Status()> rotate = [&command, which] {
    // A rotation drops the oldest file, and no user may do that to the audit log.
    if (which != "server") command.shared.proxy.guard->audit().Reopen();
    return which == "audit" ? absl::OkStatus() : RotateLog();
  };
  TERRANE_CO_RETURN_IF_ERROR(co_await command.OnWorker(rotate));
  LogInfo("mongo", "the log was rotated", {{"user", command.user()}});
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
