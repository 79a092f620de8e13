#include "tools/commands/data/cli_changes.h"

#include <algorithm>

#include "backup/change_reader.h"
#include "common/base/hybrid_clock.h"
#include "common/base/units.h"
#include "common/limits/change_scope.h"
#include "document/extended_json.h"
#include "tools/interrupt.h"

namespace terrane::tools {
namespace {

constexpr std::chrono::milliseconds kWaitForEvents(250);

// Reads "10m" or "2026-01-31T12:00:00Z".
absl::StatusOr<uint64_t> StartTimeOf(const std::string& since) {
  std::optional<int64_t> ms;
  if (const auto ago = ParseDuration(since); ago.ok()) ms = (Clock::System()->Wall() - *ago).count();
  const auto date = document::ValueFromJson(StrCat("{\"$date\": \"", since, "\"}"), document::JsonMode::kQuery);
  if (!ms && date.ok() && date->type() == document::Type::kDate) ms = date->view().AsDateMs();
  if (!ms)
    return InvalidArgument("--since: \"", since, "\" is neither a duration (10m) nor a time (2026-01-31T12:00:00Z)");
  return HybridSpan(WallTime(std::clamp<int64_t>(*ms, 1, INT64_MAX >> 17)));
}

}  // namespace

absl::StatusOr<v1::ReadChangesRequest> FirstChangeRequest(const ChangeOptions& options) {
  v1::ReadChangesRequest request;
  request.set_scope(options.scope);
  request.set_full_document(options.full_document);
  if (options.pre_images) request.set_pre_images(v1::ReadChangesRequest::WHEN_AVAILABLE);
  request.set_expanded(options.expanded);
  request.set_each_write(options.each_write);
  request.set_look_up(options.look_up);
  request.set_max_wait_ms(options.until_now ? 0 : kWaitForEvents.count());
  if (!options.since.empty()) {
    TERRANE_ASSIGN_OR_RETURN(const uint64_t time, StartTimeOf(options.since));
    request.set_start_time(time);
  }
  if (options.pipeline.empty()) return request;
  const auto stages = document::ValueFromJson(options.pipeline, document::JsonMode::kQuery);
  if (!stages.ok()) return Annotate(stages.status(), "--pipeline");
  if (stages->type() != document::Type::kArray)
    return InvalidArgument(
        R"(--pipeline: expected an array of stages, such as [{"$match": {"operationType": "delete"}}])");
  request.set_pipeline(std::string(stages->view().AsDocument()));
  return request;
}

void NoteMissingCollection(Cli& cli, client::Client& client, const std::string& scope) {
  if (!IsOneCollection(scope) || cli.json) return;
  const absl::Status found = FindCollection(cli, client, scope).status();
  if (absl::IsNotFound(found)) cli.err << "note: watching all the same: " << MessageOf(found) << std::endl;
}

absl::StatusOr<v1::ReadChangesResponse> AwaitChanges(Cli& cli, client::Client& client,
                                                     const v1::ReadChangesRequest& request, bool is_endless) {
  const auto tell = [&cli](const absl::Status& cause) {
    if (!cli.json) cli.err << "waiting: " << MessageOf(cause) << std::endl;
  };
  return ReadPageOfChanges(client, request,
                           {.deadline = cli.Deadline(), .cancelled = [] { return Interrupted() != 0; }},
                           {.is_endless = is_endless && !cli.deadline, .tell = tell});
}

absl::StatusOr<uint64_t> EndOfChanges(Cli& cli, client::Client& client, const ChangeOptions& options) {
  if (!options.until_now) return UINT64_MAX;
  v1::ReadChangesRequest open;
  open.set_scope(options.scope);
  TERRANE_ASSIGN_OR_RETURN(const auto page, AwaitChanges(cli, client, open, /*is_endless=*/false));
  return page.complete_time();
}

}  // namespace terrane::tools
