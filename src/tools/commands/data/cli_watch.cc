// terrane watch
#include <algorithm>
#include <cerrno>
#include <cstring>

#include "common/base/status.h"
#include "common/runtime/process.h"
#include "document/extended_json.h"
#include "tools/commands/data/cli_changes.h"
#include "tools/interrupt.h"
#include "tools/json.h"

namespace terrane::tools {
namespace {

struct WatchOptions : ChangeOptions {
  std::string resume_after;
  int64_t limit = 0;
};

// Leaves in the request the token with which the stream continues.
absl::Status PrintEvents(Cli& cli, client::Client& client, const WatchOptions& options,
                         v1::ReadChangesRequest* request) {
  TERRANE_ASSIGN_OR_RETURN(const uint64_t end, EndOfChanges(cli, client, options));
  cli.BeginData();
  v1::ReadChangesResponse page;
  for (int64_t left = options.limit == 0 ? INT64_MAX : options.limit; left > 0 && Interrupted() == 0;) {
    request->set_limit(static_cast<int32_t>(std::min<int64_t>(left, INT32_MAX)));
    const bool is_endless = !options.until_now && !page.resume_token().empty();
    TERRANE_ASSIGN_OR_RETURN(page, AwaitChanges(cli, client, *request, is_endless));
    for (const v1::ChangeEvent& event : page.events()) {
      cli.Line(options.IsCanonical() ? document::ToCanonicalJson(event.document())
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
  if (!options.since.empty() && !options.resume_after.empty())
    return InvalidArgument("give either --since or --resume-after, not both");
  TERRANE_ASSIGN_OR_RETURN(v1::ReadChangesRequest request, FirstChangeRequest(options));
  request.set_resume_token(options.resume_after);
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  NoteMissingCollection(cli, *client, options.scope);
  const InterruptWatch interrupts;
  absl::Status status = PrintEvents(cli, *client, options, &request);
  if (request.resume_token() != options.resume_after) {
    cli.err << (cli.json ? JsonObject().Add("resume_token", request.resume_token()).Finish()
                         : "to continue from here: --resume-after " + request.resume_token())
            << std::endl;
  }
  if (!status.ok() && !(absl::IsCancelled(status) && Interrupted() != 0)) return status;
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
  command.Add("--pre-images", &options->pre_images, "Events carry the old document, if the collection keeps it");
  command.Add("--each-write", &options->each_write,
              "Show each write of a transaction, and the paths that an update has set, as MongoDB does");
  command.Add("--look-up", &options->look_up, "Events of updates carry the document as it is now");
  command.Add("--expanded", &options->expanded, "Also show new collections, indexes, options and shard keys");
  command.Add("--since", &options->since, "Begin in the past: 10m, or 2026-01-31T12:00:00Z");
  command.Add("--resume-after", &options->resume_after, "Begin after the event with this token (_id._data)");
  command.Add("--until-now", &options->until_now, "End when the changes up to now are printed");
  command.Add("--limit", &options->limit, 0, "End after so many events; 0: no limit");
  command.Add("--relaxed", &options->relaxed, "Plain numbers and dates (default)");
  command.Add("--canonical", &options->canonical, "Extended JSON that keeps every type");
}

}  // namespace terrane::tools
