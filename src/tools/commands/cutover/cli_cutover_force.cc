#include "tools/commands/cutover/cli_cutover_force.h"

#include "absl/time/time.h"
#include "common/runtime/process.h"
#include "tools/commands/cutover/cli_cutover_file.h"
#include "tools/commands/cutover/cli_mongodb.h"
#include "tools/commands/cutover/cli_mysql.h"
#include "tools/cutover/mongodb/mongodb_source.h"
#include "tools/cutover/mysql/mysql_fence.h"
#include "tools/cutover/mysql/mysql_source.h"

namespace terrane::tools {
namespace {

// The application may have no side to write to meanwhile.
constexpr std::chrono::milliseconds kPatienceBeforeForce(3000);

absl::StatusOr<std::unique_ptr<cutover::Fence>> FenceOf(const Cli& cli, CutoverFile& file) {
  if (file.plan) return ConnectFence(*file.plan, SourceOptions(cli, *file.plan));
  TERRANE_ASSIGN_OR_RETURN(auto mysql, ConnectToMysql(&file.mapping.source));
  return MakeMysqlFence(std::move(mysql), file.mapping);
}

absl::StatusOr<cutover::ForcedBack> ConnectAndForce(const Cli& cli, CutoverFile& file) {
  const auto tell = [&](const std::string& text) {
    cli.err << (cli.json ? JsonObject().Add("note", text).Finish() : text) << std::endl;
  };
  TERRANE_ASSIGN_OR_RETURN(const std::unique_ptr<cutover::Fence> fence, FenceOf(cli, file));
  absl::StatusOr<client::Options> options = cli.ClientOptions();
  if (!options.ok()) return ForceBack(*fence, options.status(), tell);
  options->deadline = cli.deadline.value_or(kPatienceBeforeForce);
  const auto terrane = client::Client::Connect(*std::move(options));
  if (!terrane.ok()) return ForceBack(*fence, terrane.status(), tell);
  const auto source = file.plan ? MakeSource(**terrane, *file.plan, SourceOptions(cli, *file.plan))
                                : cutover::MakeMysqlSource(**terrane, file.mapping);
  return ForceBack(*fence, cutover::BothSides{**terrane, *source}, tell);
}

}  // namespace

absl::StatusOr<bool> WasCutoverForcedBack(const Cli& cli, const CutoverFile& file, int64_t cutover) {
  if (file.plan) {
    MongoOptions options = SourceOptions(cli, *file.plan);
    options.patience = cli.deadline.value_or(kPatienceBeforeForce);
    TERRANE_ASSIGN_OR_RETURN(const auto fence, ConnectFence(*file.plan, options));
    return fence->IsRaised(cutover);
  }
  relational::Address address = file.mapping.source;
  TERRANE_ASSIGN_OR_RETURN(auto mysql, ConnectToMysql(&address, /*may_ask=*/false));
  return MakeMysqlFence(std::move(mysql), file.mapping)->IsRaised(cutover);
}

absl::StatusOr<int> ForceCutoverBack(Cli& cli, const std::string& file) {
  TERRANE_ASSIGN_OR_RETURN(CutoverFile read, ReadCutoverFile(file));
  TERRANE_ASSIGN_OR_RETURN(const cutover::ForcedBack forced, ConnectAndForce(cli, read));
  const std::string source = read.plan ? cutover::kMongodb : cutover::kMysql;
  const std::string time =
      absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", absl::FromUnixMillis(forced.copied_ms), absl::UTCTimeZone());
  if (cli.json) {
    JsonObject object;
    object.Add("phase", std::string_view(forced.was_needed ? "forced back" : "following"))
        .Add("may_lose_writes", forced.was_needed);
    if (forced.copied_ms != 0) object.Add("copied_until", time);
    if (!forced.of_terrane.ok()) object.Add("trouble", MessageOf(forced.of_terrane));
    cli.Line(object.Add("terrane_closed", forced.of_terrane.ok()).Finish());
    return kExitOk;
  }
  if (!forced.was_needed) {
    cli.Line(StrCat("following: ", source, " already takes the writes; nothing was forced"));
    return kExitOk;
  }
  cli.Line(StrCat("forced back: ", source, " takes the writes; nothing is copied any more"));
  cli.Line(StrCat("  may be lost: what Terrane has taken since ", forced.copied_ms != 0 ? time : "the switch", ". ",
                  source, " may have parts of it, also of a transaction"));
  if (forced.of_terrane.ok()) {
    cli.Line("  Terrane is closed to writes, and keeps its documents");
    cli.Line(StrCat("next: send the application to ", source, "; then terrane cutover compare ", file));
  } else {
    cli.Line(StrCat("  Terrane is not closed: ", MessageOf(forced.of_terrane)));
    cli.Line(StrCat("next: send each instance of the application to ", source,
                    ". When Terrane returns, repeat this command to close it"));
  }
  return kExitOk;
}

}  // namespace terrane::tools
