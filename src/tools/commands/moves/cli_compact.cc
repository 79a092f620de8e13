// terrane collection compact: gives back the space of deleted data at once.
#include "common/base/units.h"
#include "common/runtime/process.h"
#include "tools/cli_command.h"
#include "tools/json.h"

namespace terrane::tools {
namespace {

absl::StatusOr<int> CompactShards(Cli& cli, const v1::CompactRequest& request) {
  TERRANE_ASSIGN_OR_RETURN(const std::unique_ptr<client::Client> client, cli.Connect());
  // Finds a missing cluster within the usual time.
  v1::ListCollectionsResponse collections;
  TERRANE_RETURN_IF_ERROR(client->Administer(v1::ListCollectionsRequest(), &collections, cli.Call()));
  v1::CompactResponse response;
  const absl::Status status = client->Administer(
      request, &response, {.deadline = cli.deadline.value_or(std::chrono::hours(24))}, /*once=*/true);
  if (!status.ok()) return Explain(*client, status, request.collection());
  cli.Line(
      cli.json
          ? ToJson(response)
          : StrCat("compacted ", Plural(response.replicas(), "replica"), ", which freed ",
                   FormatBytes(response.freed_bytes()),
                   ". The Raft log and the changes that streams can still read keep their space until they expire"));
  return kExitOk;
}

}  // namespace

void AddCompactCommand(Command& collection, Cli& cli) {
  const auto request = std::make_shared<v1::CompactRequest>();
  AddCommand(collection, cli, "compact", "Give back the disk space of deleted data at once", request, CompactShards)
      .Example("terrane collection compact shop.orders")
      .Add("collection", request->mutable_collection(), "Only the shards that have this collection");
}

}  // namespace terrane::tools
