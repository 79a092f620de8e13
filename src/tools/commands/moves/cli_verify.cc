// terrane verify
#include "common/base/plural.h"
#include "common/base/progress.h"
#include "common/base/status.h"
#include "common/runtime/process.h"
#include "tools/cli_command.h"
#include "tools/json.h"

namespace terrane::tools {
namespace {

constexpr std::chrono::hours kTimeToVerify(24);

struct VerifyOptions {
  std::string collection;
  bool repair = false;
};

absl::StatusOr<int> VerifyCollection(Cli& cli, const VerifyOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  // A stream is not repeated, so let this call wait for the cluster and explain a wrong name.
  TERRANE_ASSIGN_OR_RETURN(const v1::CollectionInfo info, FindCollection(cli, *client, options.collection));
  v1::VerifyCollectionRequest request;
  request.set_collection(options.collection);
  request.set_repair(options.repair);
  ProgressLine progress(cli.err, cli.err_is_terminal, !cli.json);
  v1::CheckEvent event;
  const auto show = [&] {
    if (cli.json) {
      cli.Line(ToJson(event));
    } else if (event.kind() == v1::CheckEvent::PROGRESS) {
      progress.Update(StrCat(event.chunks_checked(), " of ", Plural(info.chunks(), "chunk"), ", ", event.text()));
    } else {
      progress.Erase();
      cli.Line(event.kind() == v1::CheckEvent::FINDING
                   ? event.text()
                   : StrCat(event.findings() == 0 ? "all replicas are equal"
                                                  : Plural(event.findings(), "problem") + " found",
                            ": ", Plural(event.chunks_checked(), "chunk"), ", ",
                            Plural(event.documents_checked(), "document"),
                            event.findings() == 0 ? "; no index entry is wrong" : ""));
    }
    cli.out << std::flush;
    return absl::OkStatus();
  };
  TERRANE_RETURN_IF_ERROR(
      client->ReadStream(request, &event, show, {.deadline = cli.deadline.value_or(kTimeToVerify)}));
  return event.findings() == 0 ? kExitOk : kExitFailure;
}

}  // namespace

void AddVerifyCommand(Command& root, Cli& cli) {
  const auto options = std::make_shared<VerifyOptions>();
  Command& command = AddCommand(root, cli, "verify", "Compare all replicas of a collection; exit code 1 if they differ",
                                options, VerifyCollection);
  command.ListedAs("Compare documents with checksums; compare replicas").Example("terrane verify shop.orders");
  command.Add("collection", &options->collection, kCollectionHelp).Required();
  command.Add("--repair", &options->repair,
              "Correct index entries; let a damaged replica copy all data from the others");
}

}  // namespace terrane::tools
