// terrane stream status|forget
#include "tools/commands/data/cli_stream.h"

#include <algorithm>

#include "backup/change_reader.h"
#include "common/base/hybrid_clock.h"
#include "common/runtime/process.h"
#include "tools/json.h"
#include "tools/streams/stream_records.h"
#include "tools/streams/stream_run.h"
#include "tools/table.h"

namespace terrane::tools {
namespace {

struct StreamName {
  std::string name;
};

absl::Status NoSuchStream(const std::string& name) {
  return NotFound("no stream ", name, ". See terrane stream status");
}

// Empty if the user may not see the shards.
absl::StatusOr<std::vector<std::chrono::milliseconds>> AgesOfOldestChanges(Cli& cli, client::Client& client) {
  std::vector<std::chrono::milliseconds> ages;
  const absl::StatusOr<v1::ListShardsResponse> shards = client.ListShards(cli.Call());
  if (absl::IsPermissionDenied(shards.status())) return ages;
  TERRANE_RETURN_IF_ERROR(shards.status());
  for (const v1::Shard& shard : shards->shards())
    ages.emplace_back(std::chrono::seconds(shard.statistics().oplog_seconds()));
  return ages;
}

// Only the shards know whether they still have all changes after a position.
absl::Status TryPosition(Cli& cli, client::Client& client, const StreamRecord& record, const std::string& cluster) {
  TERRANE_RETURN_IF_ERROR(CheckClusterOfStream(record, cluster));
  v1::ReadChangesRequest request;
  request.set_scope(record.scope);
  request.set_limit(1);
  ContinueAt(record, &request);
  return ReadPageOfChanges(client, request, cli.Call()).status();
}

absl::StatusOr<int> ShowStreams(Cli& cli, const StreamName& options) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(std::vector<StreamRecord> records, StreamRecords(client.get(), cli.Call()).List());
  if (!options.name.empty()) {
    std::erase_if(records, [&](const StreamRecord& record) { return record.name != options.name; });
    if (records.empty()) return NoSuchStream(options.name);
  }
  TERRANE_ASSIGN_OR_RETURN(const auto ages, AgesOfOldestChanges(cli, *client));
  TERRANE_ASSIGN_OR_RETURN(const std::string cluster, StreamRecords(client.get(), cli.Call()).Cluster());
  const WallTime now = Clock::System()->Wall();
  const auto text = [](std::chrono::milliseconds span) { return FormatMillis(static_cast<double>(span.count())); };
  std::vector<std::vector<std::string>> rows = {{"stream", "reads", "target", "lag", "time left"}};
  std::vector<std::string> objects, problems;
  for (const StreamRecord& record : records) {
    const absl::Status position = TryPosition(cli, *client, record, cluster);
    const bool is_lost = absl::IsOutOfRange(position);
    const auto lag = std::max(now - WallOfHybrid(record.time), WallTime(0));
    const auto left = position.ok() ? TimeLeftOfStream(lag, ages) : WallTime(0);
    JsonObject object;
    object.Add("name", record.name).Add("scope", record.scope).Add("target", record.target);
    object.Add("resume_token", record.token).Add("lost", is_lost);
    if (record.time != 0) object.Add("lag_ms", int64_t{lag.count()});
    if (left.count() > 0) object.Add("left_ms", int64_t{left.count()});
    if (!position.ok()) {
      object.Add("problem", MessageOf(position));
      problems.push_back(StrCat("stream ", record.name, ": ", MessageOf(position)));
    }
    objects.push_back(object.Finish());
    const std::string otherwise = is_lost ? "none: the position is lost" : "unknown";
    rows.push_back({record.name, ScopeText(record.scope), record.target, record.time == 0 ? "unknown" : text(lag),
                    left.count() > 0 ? "at least " + text(left) : otherwise});
  }
  if (cli.json) {
    cli.Line(JsonObject().AddRaw("streams", JsonArray(objects)).Finish());
  } else if (records.empty()) {
    cli.Line("no streams. To begin one: terrane stream run --to FILE");
  } else {
    for (const std::string& line : Table({{}, {}, {}, {.right = true}, {}}, rows)) cli.Line(line);
    for (const std::string& line : problems) cli.Line(line);
  }
  return problems.empty() ? kExitOk : kExitFailure;
}

absl::StatusOr<int> ForgetStream(Cli& cli, const StreamName& options) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const bool existed, StreamRecords(client.get(), cli.Call()).Forget(options.name));
  if (!existed) return NoSuchStream(options.name);
  cli.Line(cli.json ? JsonObject().Add("name", options.name).Finish()
                    : StrCat("forgot the position of the stream ", options.name, "; its target is unchanged"));
  return kExitOk;
}

}  // namespace

void AddStreamCommands(Command& root, Cli& cli) {
  Command& group = root.AddCommand("stream", "Deliver changes to a file or to Kafka");
  group.ListedAs(kOtherSystemsListing);
  AddStreamRunCommand(group, cli);
  const auto options = std::make_shared<StreamName>();
  Command& status =
      AddCommand(group, cli, "status", "Show the lag of streams, and how long they may pause", options, ShowStreams);
  status.Example("terrane stream status").Add("name", &options->name, "Name of a stream; without it, all");
  Command& forget = AddCommand(group, cli, "forget", "Remove the stored position of a stream", options, ForgetStream);
  forget.Example("terrane stream forget orders.ndjson").Add("name", &options->name, "Name of the stream").Required();
}

}  // namespace terrane::tools
