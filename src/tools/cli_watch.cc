// terrane watch
#include <algorithm>
#include <cerrno>
#include <cstring>
#include <thread>
#include <utility>

#include "common/change_scope.h"
#include "common/hybrid_clock.h"
#include "common/process.h"
#include "common/status.h"
#include "common/units.h"
#include "document/extended_json.h"
#include "terrane/v1/changes.pb.h"
#include "tools/cli_command.h"
#include "tools/interrupt.h"
#include "tools/json.h"

namespace terrane::tools {
namespace {

// Ctrl-C takes effect when a call has ended.
constexpr std::chrono::milliseconds kWaitOfWatch(250);
constexpr std::chrono::milliseconds kBetweenCallsOfWatch(200);
constexpr std::chrono::seconds kFirstCallOfWatch(2);

struct WatchOptions {
  std::string scope, pipeline, resume_after, since;
  int64_t limit = 0;
  bool full_document = false, until_now = false, relaxed = false, canonical = false;
};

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

absl::StatusOr<v1::ReadChangesRequest> FirstRequestOf(const WatchOptions& options) {
  if (!options.since.empty() && !options.resume_after.empty())
    return InvalidArgument("give either --since or --resume-after, not both");
  v1::ReadChangesRequest request;
  request.set_scope(options.scope);
  request.set_resume_token(options.resume_after);
  request.set_full_document(options.full_document);
  request.set_max_wait_ms(options.until_now ? 0 : kWaitOfWatch.count());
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

// Waits while the cluster is unavailable, and says why. A stream that has begun and has no end waits without limit,
// unless --deadline is given.
absl::Status ReadEvents(Cli& cli, client::Client& client, bool is_endless, const v1::ReadChangesRequest& request,
                        v1::ReadChangesResponse* page) {
  const MonotonicTime end = Clock::System()->Now() + cli.Deadline();
  std::chrono::milliseconds time = kFirstCallOfWatch;
  for (bool told = false;;) {
    page->Clear();
    absl::Status status = client.Administer(request, page, {.deadline = time}, /*once=*/true);
    if (!absl::IsUnavailable(status) && !absl::IsDeadlineExceeded(status)) return status;
    if (Interrupted() != 0) return absl::CancelledError("interrupted");
    if ((!is_endless || cli.deadline) && Clock::System()->Now() >= end) return status;
    if (absl::IsDeadlineExceeded(status)) time = std::max(time, cli.Deadline());  // the page may be large
    if (!cli.json && !std::exchange(told, true)) cli.err << "waiting: " << MessageOf(status) << std::endl;
    std::this_thread::sleep_for(kBetweenCallsOfWatch);
  }
}

// Leaves in the request the token with which the stream continues.
absl::Status PrintEvents(Cli& cli, client::Client& client, const WatchOptions& options,
                         v1::ReadChangesRequest* request) {
  v1::ReadChangesResponse page;
  uint64_t end = UINT64_MAX;
  if (options.until_now) {
    v1::ReadChangesRequest open;
    open.set_scope(options.scope);
    TERRANE_RETURN_IF_ERROR(ReadEvents(cli, client, /*is_endless=*/false, open, &page));
    end = page.complete_time();
  }
  for (int64_t left = options.limit == 0 ? INT64_MAX : options.limit; left > 0 && Interrupted() == 0;) {
    request->set_limit(static_cast<int32_t>(std::min<int64_t>(left, INT32_MAX)));
    const bool is_endless = !options.until_now && !page.resume_token().empty();
    TERRANE_RETURN_IF_ERROR(ReadEvents(cli, client, is_endless, *request, &page));
    for (const v1::ChangeEvent& event : page.events()) {
      cli.Line(options.canonical && !options.relaxed ? document::ToCanonicalJson(event.document())
                                                     : document::ToRelaxedJson(event.document()));
    }
    if (!cli.out.flush()) {
      // EPIPE is no error: a reader such as `head` has seen enough.
      const int error = errno;
      cli.out.clear();  // this command reports the error itself
      return error == EPIPE ? absl::OkStatus()
                            : MakeStatus(absl::StatusCode::kUnknown, "cannot write the events: ", strerror(error));
    }
    left -= page.events_size();
    request->clear_start_time();
    request->set_resume_token(page.resume_token());
    if (page.ended() || page.complete_time() >= end) break;
  }
  return absl::OkStatus();
}

absl::StatusOr<int> WatchChanges(Cli& cli, const WatchOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(v1::ReadChangesRequest request, FirstRequestOf(options));
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  if (IsOneCollection(options.scope) && !cli.json) {
    const absl::Status found = FindCollection(cli, *client, options.scope).status();
    if (absl::IsNotFound(found)) cli.err << "note: watching all the same: " << MessageOf(found) << std::endl;
  }
  const InterruptWatch interrupts;
  const absl::Status status = PrintEvents(cli, *client, options, &request);
  if (request.resume_token() != options.resume_after) {
    cli.err << (cli.json ? JsonObject().Add("resume_token", request.resume_token()).Finish()
                         : "to continue from here: --resume-after " + request.resume_token())
            << std::endl;
  }
  TERRANE_RETURN_IF_ERROR(status);
  return Interrupted() != 0 ? 128 + Interrupted() : kExitOk;
}

}  // namespace

void AddWatchCommand(Command& root, Cli& cli) {
  const auto options = std::make_shared<WatchOptions>();
  Command& command =
      AddCommand(root, cli, "watch", "Print changes as they happen, one line of JSON each", options, WatchChanges);
  command.ListedAs(kInAndOutListing).Example("terrane watch shop.orders --since 10m --full-document");
  command.Add("scope", &options->scope, "DATABASE.COLLECTION or DATABASE; without it, everything");
  command.Add("--pipeline", &options->pipeline, "Stages that filter or change each event, such as $match");
  command.Add("--full-document", &options->full_document, "Events of updates carry the whole new document");
  command.Add("--since", &options->since, "Begin in the past: 10m, or 2026-01-31T12:00:00Z");
  command.Add("--resume-after", &options->resume_after, "Begin after the event with this token (_id._data)");
  command.Add("--until-now", &options->until_now, "End when the changes up to now are printed");
  command.Add("--limit", &options->limit, 0, "End after so many events; 0: no limit");
  command.Add("--relaxed", &options->relaxed, "Plain numbers and dates (default)");
  command.Add("--canonical", &options->canonical, "Extended JSON that keeps every type");
}

}  // namespace terrane::tools
