// terrane update --multi, terrane delete --multi
#include "absl/strings/escaping.h"
#include "common/base/progress.h"
#include "common/runtime/process.h"
#include "net/rpc/retry_id_lifetime.h"
#include "net/rpc/status.h"
#include "tools/commands/data/cli_write.h"
#include "tools/interrupt.h"
#include "tools/json.h"
#include "tools/repeat_command.h"

namespace terrane::tools {
namespace {

using std::chrono::steady_clock;

constexpr std::chrono::minutes kBetweenTokens{1};

std::string ResumeCommand(const Cli& cli, const client::ManyProgress& progress) {
  return RepeatCommand(cli.words, {"--resume", absl::WebSafeBase64Escape(progress.resume_token)});
}

// Shows the progress of a statement and keeps its last state.
class Progress {
 public:
  Progress(const Cli& cli, const WriteArguments& arguments, std::string_view done)
      : cli_(cli), collection_(arguments.collection), done_(done), line_(cli.err, cli.err_is_terminal, !cli.json) {}

  void Note(const client::ManyProgress& progress) {
    const auto now = steady_clock::now();
    if (!last_) {
      since_ = token_shown_ = now;
      before_ = Changed(progress);
    }
    last_ = progress;
    std::string text = StrCat(collection_, "  ", Count(Changed(progress)), " ", done_);
    const double seconds = std::chrono::duration<double>(now - since_).count();
    if (seconds > 0) {
      const double rate = static_cast<double>(Changed(progress) - before_) / seconds;
      StrAppend(&text, "   ", Count(static_cast<int64_t>(rate)), "/s");
    }
    line_.Update(text);
    // If the output is a log, repeat the command that continues the statement. If this process is killed, only the log
    // is left.
    if (!cli_.err_is_terminal && now - token_shown_ >= kBetweenTokens && !progress.resume_token.empty()) {
      token_shown_ = now;
      line_.Keep(StrCat("to continue if this run is lost: ", ResumeCommand(cli_, progress)));
    }
  }
  // The progress after the last step. nullopt: no step has ended.
  const std::optional<client::ManyProgress>& last() const { return last_; }

  static int64_t Changed(const client::ManyProgress& progress) { return progress.modified + progress.deleted; }

 private:
  std::string Count(int64_t n) const { return cli_.err_is_terminal ? FormatCount(n) : StrCat(n); }

  const Cli& cli_;
  const std::string_view collection_, done_;
  ProgressLine line_;
  std::optional<client::ManyProgress> last_;
  int64_t before_ = 0;  // the count at the time since_
  steady_clock::time_point since_, token_shown_;
};

// Prints the progress of a failed statement and the command that continues it.
int Ended(const Cli& cli, const absl::Status& status, const client::ManyProgress& last, std::string_view done) {
  const bool interrupted = absl::IsCancelled(status) && Interrupted() != 0;
  const bool perhaps_more = rpc::ReasonOf(status) == v1::ErrorDetail::OUTCOME_UNKNOWN;
  const std::string_view message = interrupted ? "interrupted" : MessageOf(status);
  const std::string command = ResumeCommand(cli, last);
  if (cli.json) {
    cli.err << JsonObject()
                   .Add("error", message)
                   .Add("code", FromAbsl(absl::StatusCodeToString(status.code())))
                   .Add(done, Progress::Changed(last))
                   .Add("may_have_happened", perhaps_more)
                   .Add("repeat", command)
                   .Finish()
            << std::endl;
  } else {
    const int64_t changed = Progress::Changed(last);
    cli.err << "error: " << message << "\n"
            << (perhaps_more ? "At least " : "") << (cli.err_is_terminal ? FormatCount(changed) : StrCat(changed))
            << (changed == 1 ? " document was " : " documents were ") << done << ". To do the rest, within "
            << rpc::kRetryIdProtects.count() << " minutes:\n  " << command << std::endl;
    if (!perhaps_more) cli.err << "Later, add --first-use if this command was not given before." << std::endl;
  }
  if (interrupted) return 128 + Interrupted();
  return absl::IsInvalidArgument(status) ? kExitUsage : kExitFailure;
}

// `run` calls the client. `print` prints the result if it succeeds.
template <typename Result>
absl::StatusOr<int> RunMany(Cli& cli, const WriteArguments& arguments, std::string_view done,
                            const std::function<absl::StatusOr<Result>(client::Client&, client::ManyOptions)>& run,
                            const std::function<int(const Cli&, const Result&)>& print) {
  const InterruptWatch watch;
  TERRANE_ASSIGN_OR_RETURN(const client::CallOptions call, WriteCall(cli, arguments));
  client::ManyOptions options{.upsert = arguments.upsert,
                              .idle_deadline = cli.Deadline(),
                              .retry = call.retry,
                              .first_use = arguments.first_use,
                              .cancelled = call.cancelled};
  if (!absl::WebSafeBase64Unescape(arguments.resume, &options.resume_token)) {
    return InvalidArgument("--resume: this is not a token from an interrupted command");
  }
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  absl::StatusOr<Result> result;
  std::optional<client::ManyProgress> last;
  {
    Progress progress(cli, arguments, done);
    options.progress = [&progress](const client::ManyProgress& now) { progress.Note(now); };
    result = run(*client, std::move(options));
    last = progress.last();
  }
  if (result.ok()) return print(cli, *result);
  if (last) return Ended(cli, result.status(), *last, done);
  return WriteFailed(cli, *client, result.status(), arguments, call);
}

}  // namespace

absl::StatusOr<int> RunUpdateMany(Cli& cli, const WriteArguments& arguments, const std::string& filter,
                                  const std::string& update) {
  return RunMany<client::UpdateResult>(
      cli, arguments, "updated",
      [&](client::Client& client, client::ManyOptions options) {
        return client.UpdateMany(arguments.collection, filter, update, std::move(options));
      },
      PrintUpdated);
}

absl::StatusOr<int> RunDeleteMany(Cli& cli, const WriteArguments& arguments, const std::string& filter) {
  return RunMany<int64_t>(
      cli, arguments, "deleted",
      [&](client::Client& client, client::ManyOptions options) {
        return client.DeleteMany(arguments.collection, filter, std::move(options));
      },
      PrintDeleted);
}

}  // namespace terrane::tools
