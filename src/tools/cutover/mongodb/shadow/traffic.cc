#include "tools/cutover/mongodb/shadow/traffic.h"

#include "common/base/status.h"
#include "common/base/strings.h"
#include "document/extended_json.h"
#include "tools/cutover/mongodb/shadow/fields.h"
#include "tools/formats/decompression.h"
#include "tools/formats/text_encoding.h"

namespace terrane::cutover::mongodb {

using document::Builder;

// Both the profiler and the log have `ns`, `command` and `appName`.
absl::Status Traffic::TakeEntry(std::string_view entry, Source source, bool is_truncated) {
  const std::string_view name = TextAt(entry, "ns"), command = DocumentAt(entry, "command");
  if (TextAt(entry, "appName") == tools::kMongoApplicationName) return absl::OkStatus();
  const bool is_of_mongos = document::FindDirect(entry, "nShards") && !ComesFromServer(entry);
  has_log_of_mongos_ = has_log_of_mongos_ || is_of_mongos;
  if (has_log_of_mongos_ && ComesFromServer(entry)) return absl::OkStatus();
  const std::optional<ShadowRead> read = ShadowRead::Of(DatabaseIn(name), command);
  const bool is_unreadable = document::FindDirect(command, "$truncated").has_value();
  const bool may_be_read = read || (is_unreadable && IsAmong(TextAt(entry, "op"), {"", "query", "command"}));
  if (!may_be_read || !plan_.Covers(name)) return TakeCommand(entry, source, is_truncated || is_unreadable);
  if (read && !plan_.Covers(StrCat(read->database, ".", read->collection))) return absl::OkStatus();
  has_profile_ = has_profile_ || source == Source::kProfile;
  if (!is_truncated && !is_unreadable) return take_.read(*read);
  ++truncated_;
  return absl::OkStatus();
}

absl::Status Traffic::TakeCommand(std::string_view entry, Source source, bool is_truncated) {
  const std::string_view database = DatabaseIn(TextAt(entry, "ns"));
  if (!take_.command || (source == Source::kLog && with_profiled_commands_.contains(database))) return absl::OkStatus();
  const std::optional<ShadowCommand> command = ShadowCommand::Of(entry, plan_);
  if (!command) return absl::OkStatus();
  if (source == Source::kProfile) with_profiled_commands_.emplace(database);
  if (!is_truncated) return take_.command(*command);
  ++truncated_;
  return absl::OkStatus();
}

absl::Status Traffic::TakeLine(std::string_view line) {
  if (line.find("\"Slow query\"") == line.npos) return absl::OkStatus();
  const absl::StatusOr<std::string> entry = document::DocumentFromJson(line, document::JsonMode::kQuery);
  if (entry.ok())
    return TakeEntry(DocumentAt(*entry, "attr"), Source::kLog, document::FindDirect(*entry, "truncated").has_value());
  ++truncated_;
  return absl::OkStatus();
}

absl::Status Traffic::ReadFile(const std::string& path) {
  constexpr size_t kLongestLine = 64 << 20;
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<formats::ByteSource> file, formats::FileSource::Open(path));
  TERRANE_ASSIGN_OR_RETURN(file, formats::ToUtf8(formats::Decompress(std::move(file)), ""));
  std::string line, buffer(formats::kReadBytes, '\0');
  while (true) {
    const absl::StatusOr<size_t> size = file->Read(buffer.data(), buffer.size());
    TERRANE_RETURN_IF_ERROR(Annotate(size.status(), path));
    if (*size == 0) return TakeLine(line);
    std::string_view rest(buffer.data(), *size);
    for (size_t end = rest.find('\n'); end != rest.npos; end = rest.find('\n')) {
      TERRANE_RETURN_IF_ERROR(TakeLine(line.append(rest.substr(0, end))));
      line.clear();
      rest.remove_prefix(end + 1);
    }
    if (line.append(rest).size() > kLongestLine)
      return InvalidArgument(path, ": a line has more than 64 MiB; it is no log of MongoDB");
  }
}

absl::Status Traffic::ReadProfiles() {
  TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> databases, mongodb_.Databases());
  for (const std::string& database : databases) {
    if (!plan_.CoversDatabase(database)) continue;
    document::Value& until = profiled_until_.try_emplace(database, document::Value::Date(0)).first->second;
    const Builder filter = Builder()
                               .Append("ts", Builder().Append("$gt", until))
                               .Append("appName", Builder().Append("$ne", tools::kMongoApplicationName))
                               .Append("op", Builder().Append("$ne", "getmore"));
    // The replays go into the profile too, and would push a cursor out of it.
    TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> entries,
                             mongodb_.FindAll(database, "system.profile", filter));
    for (const std::string& entry : entries) {
      const document::ValueView time = document::FindDirect(entry, "ts").value_or(until.view());
      if (document::Compare(time, until) > 0) until = document::Value(time);
      TERRANE_RETURN_IF_ERROR(TakeEntry(entry, Source::kProfile, /*is_truncated=*/false));
    }
  }
  return absl::OkStatus();
}

absl::Status Traffic::ReadRecentLog() {
  TERRANE_ASSIGN_OR_RETURN(const std::string log,
                           mongodb_.connection.Command("admin", Builder().Append("getLog", "global")));
  std::vector<std::string_view> lines;
  for (const document::Field& line : document::Fields(DocumentAt(log, "log"))) {
    if (line.value.type() == document::Type::kString) lines.push_back(line.value.AsString());
  }
  const int64_t total = NumberAt(log, "totalLinesWritten");
  const int64_t fresh = total - std::exchange(lines_of_log_, total);
  const size_t first = fresh >= 0 && fresh < std::ssize(lines) ? lines.size() - static_cast<size_t>(fresh) : 0;
  for (size_t i = first; i < lines.size(); ++i) TERRANE_RETURN_IF_ERROR(TakeLine(lines[i]));
  return absl::OkStatus();
}

absl::Status Traffic::ReadServer() {
  if (!mongodb_.is_sharded) TERRANE_RETURN_IF_ERROR(ReadProfiles());
  return has_profile_ ? absl::OkStatus() : ReadRecentLog();
}

}  // namespace terrane::cutover::mongodb
