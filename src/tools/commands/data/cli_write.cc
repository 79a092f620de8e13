#include "tools/commands/data/cli_write.h"

#include "common/base/clock.h"
#include "common/runtime/process.h"
#include "net/rpc/retry_id_lifetime.h"
#include "net/rpc/status.h"
#include "tools/interrupt.h"
#include "tools/json.h"
#include "tools/repeat_command.h"

namespace terrane::tools {
namespace {

constexpr size_t kLongestCommand = 4000;  // longer commands contain documents and are not printed

bool MayHaveHappened(const absl::Status& status) {
  const bool unknown = absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status) || absl::IsCancelled(status);
  return unknown && rpc::ReasonOf(status) != v1::ErrorDetail::UNKNOWN;
}

}  // namespace

void AddWriteOptions(Command& command, WriteArguments& arguments) {
  command
      .Add("--durable", &arguments.durable,
           "When to answer: when a majority of the replicas has the write on disk (default), or when only the leader "
           "has it. Then it can be lost with the leader")
      .Type("majority|leader")
      .OneOf({"majority", "leader"});
  AddRetryOption(command, arguments);
}

void AddRetryOption(Command& command, WriteArguments& arguments) {
  command
      .Add("--retry-id", &arguments.retry_id,
           "Within 20 minutes, a command can be repeated with the same UUID and has only one effect")
      .Type("UUID");
}

absl::StatusOr<client::CallOptions> WriteCall(const Cli& cli, const WriteArguments& arguments) {
  client::CallOptions call = cli.Call();
  if (arguments.durable == "leader") call.durable = v1::LEADER;
  const WallTime now = Clock::System()->Wall();
  std::string session = NewRetrySession(now);
  if (!arguments.retry_id.empty()) {
    absl::StatusOr<std::string> parsed = ParseRetrySession(arguments.retry_id, now);
    if (!parsed.ok()) return Annotate(parsed.status(), "--retry-id");
    session = *std::move(parsed);
  }
  call.retry.emplace().set_session(session);
  call.cancelled = [] { return Interrupted() != 0; };
  return call;
}

absl::StatusOr<int> WriteFailed(Cli& cli, client::Client& client, const absl::Status& status,
                                const WriteArguments& arguments, const client::CallOptions& call) {
  const bool interrupted = absl::IsCancelled(status) && Interrupted() != 0;
  if (!MayHaveHappened(status)) {
    return interrupted ? absl::CancelledError("interrupted; nothing was written")
                       : Explain(client, status, arguments.collection);
  }
  const std::string_view message = interrupted ? "interrupted" : MessageOf(status);
  std::vector<std::string> options = {"--retry-id", ToUuid(call.retry->session())};
  if (!arguments.resume.empty()) options = {"--resume", arguments.resume};
  if (arguments.first_use) options.push_back("--first-use");
  std::string command = RepeatCommand(cli.words, options);
  if (command.size() > kLongestCommand) command = "the same command with " + RepeatCommand({}, options);
  if (cli.json) {
    cli.err << JsonObject()
                   .Add("error", message)
                   .Add("code", FromAbsl(absl::StatusCodeToString(status.code())))
                   .Add("may_have_happened", true)
                   .Add("repeat", command)
                   .Finish()
            << std::endl;
  } else {
    cli.err << "error: " << message << "\nIt may have happened. To repeat it safely within "
            << rpc::kRetryIdProtects.count() << " minutes" << (arguments.document == "-" ? ", with the same input" : "")
            << ":\n  " << command << std::endl;
  }
  return interrupted ? 128 + Interrupted() : kExitFailure;
}

}  // namespace terrane::tools
