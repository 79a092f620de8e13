// terrane job list|show|watch|pause|resume|cancel|rollback|finish
#include "tools/commands/moves/cli_job.h"

#include <array>
#include <cmath>
#include <map>
#include <set>
#include <thread>

#include "absl/strings/numbers.h"
#include "common/base/progress.h"
#include "common/base/units.h"
#include "common/runtime/process.h"
#include "terrane/v1/disasters.pb.h"
#include "terrane/v1/jobs.pb.h"
#include "tools/commands/cluster/cli_losses.h"
#include "tools/interrupt.h"
#include "tools/json.h"
#include "tools/table.h"

namespace terrane::tools {
namespace {

enum class JobVerb : uint8_t { kPause, kResume, kCancel, kRollBack, kFinish };

struct JobOptions {
  std::string id;
  bool all = false;
  bool detach = false;
  bool force = false;
  std::string report;
  Wait wait;
  JobVerb verb = JobVerb::kPause;
};

std::string KindOfJob(const v1::JobInfo& job) {
  constexpr std::array kNames = {"job",        "shard move",  "drain",  "chunk move",
                                 "resharding", "index build", "backup", "restore"};
  return v1::JobInfo::Kind_IsValid(job.kind()) ? kNames.at(job.kind()) : kNames[0];
}

std::string StateOfJob(const v1::JobInfo& job) {
  constexpr std::array kNames = {"running",    "paused", "reversible", "finishing",
                                 "cancelling", "done",   "cancelled",  "failed"};
  if (job.kind() == v1::JobInfo::SHARD_MOVE && job.state() == v1::JobInfo::UNDOING) return "rolling back";
  if (job.kind() == v1::JobInfo::SHARD_MOVE && job.state() == v1::JobInfo::UNDONE) return "rolled back";
  if (job.is_failing()) return "failing";
  return v1::JobInfo::State_IsValid(job.state()) ? kNames.at(job.state()) : "unknown";
}

std::string TimeLeftOfJob(const v1::JobInfo& job) {
  return job.seconds_left() > 0 ? FormatMillis(1000 * std::ceil(job.seconds_left())) : "";
}

bool HasShareDone(const v1::JobInfo& job) {
  return job.kind() != v1::JobInfo::BACKUP && job.kind() != v1::JobInfo::RESTORE;
}

std::string ProgressOfJob(const v1::JobInfo& job) {
  if (!HasShareDone(job)) return job.progress();
  const std::string left = TimeLeftOfJob(job);
  return StrCat(ProgressBar(job.done()), "  ", job.progress(),
                left.empty() || job.state() == v1::JobInfo::REVERSIBLE ? "" : StrCat(", about ", left, " left"));
}

// Empty: there is nothing to do.
std::string NextStepOfJob(const v1::JobInfo& job) {
  if (job.state() == v1::JobInfo::PAUSED)
    return StrCat("terrane job resume ", job.id(), ", or: terrane job cancel ", job.id());
  if (job.state() == v1::JobInfo::REVERSIBLE) {
    return StrCat("terrane job finish ", job.id(), ", or: terrane job rollback ", job.id(), ". The window closes ",
                  job.seconds_left() > 0 ? "by itself in " + TimeLeftOfJob(job) : "when the new owners answer");
  }
  if (job.state() != v1::JobInfo::DONE || !job.shard_is_drained()) return "";
  return StrCat("terrane shard remove ", job.shard(), ", or to use it again: terrane shard drain ", job.shard(),
                " --cancel");
}

absl::StatusOr<v1::JobInfo> FindJob(Cli& cli, client::Client& client, const std::string& id) {
  if (id.empty()) return InvalidArgument("the id of the job is empty");
  v1::ListJobsRequest request;
  request.set_id(id);
  v1::ListJobsResponse response;
  TERRANE_RETURN_IF_ERROR(client.Administer(request, &response, cli.Call()));
  if (response.jobs().empty()) return NotFound("no job ", id);
  return response.jobs(0);
}

absl::StatusOr<int> ListAllJobs(Cli& cli, const JobOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  v1::ListJobsRequest request;
  request.set_with_ended(options.all);
  v1::ListJobsResponse response;
  TERRANE_RETURN_IF_ERROR(client->Administer(request, &response, cli.Call()));
  if (cli.json || response.jobs().empty()) {
    cli.Line(cli.json ? ToJson(response) : "no job is running");
    return kExitOk;
  }
  std::vector<std::vector<std::string>> rows = {{"job", "kind", "subject", "state", "done", "left", "reason"}};
  for (const v1::JobInfo& job : response.jobs()) {
    rows.push_back({job.id(), KindOfJob(job), job.subject(), StateOfJob(job),
                    HasShareDone(job) ? StrCat(static_cast<int>(100 * job.done()), " %") : "", TimeLeftOfJob(job),
                    job.reason()});
  }
  for (const std::string& line : Table({{}, {}, {}, {}, {.right = true}, {.right = true}, {}}, rows)) cli.Line(line);
  return kExitOk;
}

absl::StatusOr<int> ShowJob(Cli& cli, const JobOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const v1::JobInfo job, FindJob(cli, *client, options.id));
  PrintJob(cli, job);
  return kExitOk;
}

absl::StatusOr<int> WatchOneJob(Cli& cli, const JobOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  return WatchJob(cli, *client, options.id, options.wait);
}

// Each kind keeps its own request, and so the right that this needs.
class JobSteerer {
 public:
  JobSteerer(Cli& cli, client::Client& client, const v1::JobInfo& job, JobVerb verb)
      : call_(cli.Call()), client_(client), job_(job), verb_(verb) {}

  absl::Status Steer() {
    switch (job_.kind()) {
      case v1::JobInfo::SHARD_MOVE:
        return SteerInCluster();
      case v1::JobInfo::DRAIN:
        return SteerDrain();
      case v1::JobInfo::CHUNK_MOVE:
        return SteerChunkMove();
      case v1::JobInfo::RESHARDING:
        return SteerResharding();
      case v1::JobInfo::INDEX_BUILD:
        return SteerIndexBuild();
      case v1::JobInfo::BACKUP:
      case v1::JobInfo::RESTORE:
        return verb_ > JobVerb::kCancel ? HasNoWindow() : SteerInCluster();
      default:
        return absl::UnimplementedError("this program does not know that kind of job; use a newer one");
    }
  }

 private:
  template <typename Response>
  absl::Status Send(const google::protobuf::Message& request) {
    Response ignored;
    return client_.Administer(request, &ignored, call_);
  }
  bool Pauses() const { return verb_ == JobVerb::kPause || verb_ == JobVerb::kResume; }
  absl::Status HasNoWindow() const {
    return FailedPrecondition("job ", job_.id(),
                              " has no window to finish or roll back in. To end it: terrane job cancel ", job_.id());
  }

  absl::Status SteerInCluster() {
    constexpr std::array kWishes = {v1::PAUSE_JOB, v1::RESUME_JOB, v1::CANCEL_JOB, v1::ROLL_BACK_JOB, v1::FINISH_JOB};
    v1::SteerJobRequest request;
    request.set_id(job_.id());
    request.set_wish(kWishes.at(std::to_underlying(verb_)));
    return Send<v1::JobInfo>(request);
  }

  absl::Status SteerDrain() {
    if (Pauses()) return SteerInCluster();
    if (verb_ != JobVerb::kCancel) return HasNoWindow();
    v1::DrainShardsRequest request;
    request.add_shards(job_.shard());
    request.set_cancel(true);
    return Send<v1::PlacementPlan>(request);
  }

  absl::Status SteerChunkMove() {
    uint64_t id = 0;
    if (!absl::SimpleAtoi(job_.id(), &id)) return Internal("the move of a chunk has the id ", job_.id());
    if (Pauses()) {
      v1::PauseMigrationRequest request;
      request.set_id(id);
      request.set_resume(verb_ == JobVerb::kResume);
      return Send<v1::PauseMigrationResponse>(request);
    }
    if (verb_ != JobVerb::kFinish && job_.state() <= v1::JobInfo::PAUSED)
      return client_.AbortMigration(id, call_).status();
    v1::DecideMigrationRequest request;
    request.set_id(id);
    request.set_decision(verb_ == JobVerb::kFinish ? v1::DecideMigrationRequest::FINISH
                                                   : v1::DecideMigrationRequest::ROLLBACK);
    return Send<v1::DecideMigrationResponse>(request);
  }

  absl::Status SteerResharding() {
    if (verb_ == JobVerb::kRollBack) return HasNoWindow();
    constexpr std::array kWishes = {v1::STOP_RESHARDING, v1::RESUME_RESHARDING, v1::CANCEL_RESHARDING,
                                    v1::CANCEL_RESHARDING, v1::FINISH_RESHARDING};
    v1::SteerReshardingRequest request;
    request.set_name(job_.collection());
    request.set_wish(kWishes.at(std::to_underlying(verb_)));
    return Send<v1::ReshardingStatus>(request);
  }

  absl::Status SteerIndexBuild() {
    if (job_.state() == v1::JobInfo::DONE)
      return FailedPrecondition("the index is built. To remove it: terrane index drop ", job_.collection(), " ",
                                job_.index());
    if (Pauses()) return SteerInCluster();
    if (verb_ != JobVerb::kCancel) return HasNoWindow();
    v1::DropIndexRequest request;
    request.set_collection(job_.collection());
    request.set_name(job_.index());
    return client_.DropIndex(request, call_);
  }

  const client::CallOptions call_;
  client::Client& client_;
  const v1::JobInfo& job_;
  const JobVerb verb_;
};

// Takes the chunks back from those of the job's new shards that are dead.
absl::Status ForceMovesOfJob(Cli& cli, client::Client& client, const v1::JobInfo& job, const std::string& report) {
  uint64_t id = 0;
  if (!absl::SimpleAtoi(job.id(), &id)) return absl::OkStatus();
  v1::ListMigrationsResponse list;
  TERRANE_RETURN_IF_ERROR(client.Administer(v1::ListMigrationsRequest(), &list, cli.Call()));
  v1::ListLossesResponse losses;
  TERRANE_RETURN_IF_ERROR(client.Administer(v1::ListLossesRequest(), &losses, cli.Call()));
  std::set<uint64_t> closed;
  for (const auto& one : losses.closed()) closed.insert(one.move());
  std::map<std::string, std::vector<uint64_t>> of_shards;
  for (const v1::Migration& move : list.migrations()) {
    const bool has_old_copy = move.stage() == v1::Migration::COMMITTED || move.stage() == v1::Migration::REVERSIBLE ||
                              move.stage() == v1::Migration::ROLLING_BACK;
    if ((move.job() == id || move.id() == id) && move.reverses() == 0 && (has_old_copy || closed.contains(move.id())))
      of_shards[move.target()].push_back(move.id());
  }
  for (const auto& [shard, moves] : of_shards)
    TERRANE_RETURN_IF_ERROR(ForceRollback(cli, client, moves, report).status());
  return absl::OkStatus();
}

absl::StatusOr<int> SteerJob(Cli& cli, const JobOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(v1::JobInfo job, FindJob(cli, *client, options.id));
  if (options.force && job.kind() == v1::JobInfo::CHUNK_MOVE) {
    TERRANE_RETURN_IF_ERROR(ForceMovesOfJob(cli, *client, job, options.report));
    TERRANE_ASSIGN_OR_RETURN(job, FindJob(cli, *client, options.id));
    if (job.state() >= v1::JobInfo::UNDOING) return kExitOk;
  } else if (options.force && job.kind() == v1::JobInfo::SHARD_MOVE) {
    // First, so that the job begins no further moves. A command that was interrupted may have ended it already.
    if (job.state() != v1::JobInfo::UNDONE)
      TERRANE_RETURN_IF_ERROR(JobSteerer(cli, *client, job, options.verb).Steer());
    TERRANE_RETURN_IF_ERROR(ForceMovesOfJob(cli, *client, job, options.report));
    TERRANE_ASSIGN_OR_RETURN(job, FindJob(cli, *client, options.id));
    if (job.state() == v1::JobInfo::UNDONE) {
      PrintJob(cli, job);
      return kExitOk;
    }
  }
  TERRANE_RETURN_IF_ERROR(JobSteerer(cli, *client, job, options.verb).Steer());
  if (absl::StatusOr<v1::JobInfo> now = FindJob(cli, *client, options.id); absl::IsNotFound(now.status())) {
    job.set_state(v1::JobInfo::UNDONE);
    job.clear_progress();
    job.clear_reason();
    job.clear_runner();
    job.clear_archive();
  } else {
    TERRANE_ASSIGN_OR_RETURN(job, std::move(now));
  }
  const bool waits = options.verb >= JobVerb::kCancel && !options.detach;
  if (waits && job.state() < v1::JobInfo::DONE) {
    // The move of a single chunk gives a rollback up after three attempts.
    const auto is_over = [&options](const v1::JobInfo& now) {
      return now.paused_itself() || (options.verb != JobVerb::kFinish && now.state() == v1::JobInfo::REVERSIBLE);
    };
    TERRANE_ASSIGN_OR_RETURN(job, AwaitJob(cli, *client, options.id, {}, is_over));
  }
  PrintJob(cli, job);
  const auto wanted = options.verb == JobVerb::kFinish ? v1::JobInfo::DONE : v1::JobInfo::UNDONE;
  return !waits || job.state() == wanted ? kExitOk : kExitFailure;
}

}  // namespace

void PrintJob(Cli& cli, const v1::JobInfo& job) {
  if (cli.json) return cli.Line(ToJson(job));
  cli.Line(StrCat("job ", job.id(), "  ", KindOfJob(job), "  ", job.subject(), "  ", StateOfJob(job),
                  job.by_balancer() ? ", by the balancer" : ""));
  if (!job.progress().empty()) cli.Line("  progress  " + ProgressOfJob(job));
  if (const v1::BackupSchedule& schedule = job.archive().schedule(); job.archive().has_schedule()) {
    cli.Line(StrCat("  schedule  every ", FormatMillis(static_cast<double>(schedule.every_ms())), ", keeps ",
                    FormatMillis(static_cast<double>(schedule.keep_ms())), schedule.encrypted() ? ", encrypted" : ""));
  }
  if (!job.runner().empty()) cli.Line("  runs in   " + job.runner());
  if (!job.reason().empty()) cli.Line("  reason    " + job.reason());
  if (const std::string next = NextStepOfJob(job); !next.empty()) cli.Line("  next      " + next);
}

absl::StatusOr<v1::JobInfo> AwaitJob(Cli& cli, client::Client& client, const std::string& id, const Wait& wait,
                                     const std::function<bool(const v1::JobInfo&)>& is_over) {
  constexpr std::chrono::milliseconds kBetweenLooksAtAJob(200);
  const std::string continues = StrCat("the job continues without this command (terrane job show ", id, ")");
  const auto began = std::chrono::steady_clock::now();
  ProgressLine progress(cli.err, cli.err_is_terminal, !cli.json);
  const InterruptWatch watch;
  for (std::optional<v1::JobInfo> last; Interrupted() == 0; std::this_thread::sleep_for(kBetweenLooksAtAJob)) {
    const absl::StatusOr<v1::JobInfo> job = FindJob(cli, client, id);
    // A drain, an index build and a backup leave no record when they are cancelled.
    if (last && absl::IsNotFound(job.status())) last->set_state(v1::JobInfo::UNDONE);
    const bool may_pass =
        absl::IsNotFound(job.status()) || absl::IsUnavailable(job.status()) || absl::IsDeadlineExceeded(job.status());
    if (job.ok()) last = *job;
    if (!last || (!job.ok() && !may_pass)) return job.status();
    if (last->state() >= v1::JobInfo::DONE || is_over(*last)) {
      progress.Erase();
      return *last;
    }
    const std::string reason = job.ok() ? job->reason() : std::string(MessageOf(job.status()));
    const std::string text = StrCat(StateOfJob(*last), "  ", ProgressOfJob(*last), reason.empty() ? "" : "; ", reason);
    if (wait.limit && std::chrono::steady_clock::now() - began >= *wait.limit)
      return absl::DeadlineExceededError(StrCat(text, "; ", continues));
    progress.Update(text);
  }
  return absl::CancelledError("interrupted; " + continues);
}

absl::StatusOr<int> WatchJob(Cli& cli, client::Client& client, const std::string& id, const Wait& wait) {
  const auto has_worked = [](const v1::JobInfo& job) {
    const bool has_base = job.kind() == v1::JobInfo::BACKUP && job.state() == v1::JobInfo::RUNNING && job.done() == 1;
    const bool has_window = job.state() == v1::JobInfo::REVERSIBLE && job.seconds_left() > 0;
    return job.state() == v1::JobInfo::DONE || has_window || has_base;
  };
  const auto is_over = [&](const v1::JobInfo& job) { return has_worked(job) || job.paused_itself(); };
  TERRANE_ASSIGN_OR_RETURN(const v1::JobInfo job, AwaitJob(cli, client, id, wait, is_over));
  PrintJob(cli, job);
  return has_worked(job) ? kExitOk : kExitFailure;
}

void AddJobCommands(Command& root, Cli& cli) {
  Command& group = root.AddCommand("job", "All long work: list, show, watch, pause, resume, cancel, ...");
  group.ListedAs(kMovesListing).Alias("jobs").Hint("To move a whole shard: terrane shard move SHARD --to SHARDS");
  const auto list = std::make_shared<JobOptions>();
  AddCommand(group, cli, "list",
             "List moves of shards and chunks, drains, reshardings, index builds, backups and restores", list,
             ListAllJobs)
      .Example("terrane job list")
      .Add("--all", &list->all, "Also those that have ended");
  const auto add = [&](const std::string& name, const std::string& help,
                       absl::StatusOr<int> (*run)(Cli&, const JobOptions&)) {
    auto options = std::make_shared<JobOptions>();
    Command& command = AddCommand(group, cli, name, help, options, run);
    command.Example(StrCat("terrane job ", name, " 7"));
    command.Add("id", &options->id, "The job, as terrane job list names it").Required();
    return options;
  };
  add("show", "Show the progress of a job, and why it waits", ShowJob);
  const auto watch = add("watch", "Show a job until it is done; exit code 1 if it has ended otherwise", WatchOneJob);
  group.Find("watch")->Add("--wait", &watch->wait, "Stop watching after this time");
  const auto add_steering = [&](const std::string& name, const std::string& help, JobVerb verb) {
    const auto options = add(name, help, SteerJob);
    options->verb = verb;
    if (verb >= JobVerb::kCancel) group.Find(name)->Add("--detach", &options->detach, "Do not wait for the result");
    if (verb != JobVerb::kRollBack) return;
    group.Find(name)->Add("--force", &options->force, "Also if a new shard is dead; its last writes may then be lost");
    AddLossReport(*group.Find(name), &options->report);
  };
  add_steering("pause", "Stop the work of a job until it is resumed or cancelled", JobVerb::kPause);
  add_steering("resume", "Continue a paused job", JobVerb::kResume);
  add_steering("cancel", "End a job early. The move of a shard is rolled back", JobVerb::kCancel);
  add_steering("rollback", "Take a move back with all its chunks; no write is lost", JobVerb::kRollBack);
  add_steering("finish", "Close the window of a move, and drop the old copies", JobVerb::kFinish);
}

}  // namespace terrane::tools
