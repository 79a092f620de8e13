#include "cutover/mongodb/shadow/traffic.h"

#include "document/extended_json.h"
#include "formats/decompression.h"
#include "formats/text_encoding.h"

namespace terrane::cutover::mongodb {

using document::Builder;

// Both the profiler and the log have `ns`, `command` and `appName`. Returns whether it is a read.
absl::StatusOr<bool> Traffic::TakeEntry(std::string_view entry, bool is_truncated) {
  const std::string_view name = TextAt(entry, "ns"), command = DocumentAt(entry, "command");
  if (TextAt(entry, "appName") == tools::kMongoApplicationName || !plan_.Covers(name)) return false;
  const std::optional<ShadowRead> read = ShadowRead::Of(DatabaseIn(name), command);
  if ((read && is_truncated) || document::FindDirect(command, "$truncated")) {
    ++truncated_;
    return true;
  }
  if (!read || !plan_.Covers(StrCat(read->database, ".", read->collection))) return false;
  TERRANE_RETURN_IF_ERROR(take_(*read));
  return true;
}

absl::Status Traffic::TakeLine(std::string_view line) {
  if (line.find("\"Slow query\"") == line.npos) return absl::OkStatus();
  const absl::StatusOr<std::string> entry = document::DocumentFromJson(line, document::JsonMode::kQuery);
  if (entry.ok())
    return TakeEntry(DocumentAt(*entry, "attr"), document::FindDirect(*entry, "truncated").has_value()).status();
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
    const Builder filter =
        Builder()
            .Append("ts", Builder().Append("$gt", until))
            .Append("appName", Builder().Append("$ne", tools::kMongoApplicationName))
            .Append("op", Builder().Append("$in", document::ArrayBuilder().Add("query").Add("command")));
    // The replays go into the profile too, and would push a cursor out of it.
    TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> entries,
                             mongodb_.FindAll(database, "system.profile", filter));
    for (const std::string& entry : entries) {
      const document::ValueView time = document::FindDirect(entry, "ts").value_or(until.view());
      if (document::Compare(time, until) > 0) until = document::Value(time);
      TERRANE_ASSIGN_OR_RETURN(const bool is_read, TakeEntry(entry, /*is_truncated=*/false));
      has_profile_ = has_profile_ || is_read;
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
