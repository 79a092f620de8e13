// terrane shard replica list|add|promote|remove|replace, terrane shard step-down
#include <algorithm>
#include <thread>

#include "absl/strings/numbers.h"
#include "common/base/progress.h"
#include "common/runtime/process.h"
#include "tools/cli_command.h"
#include "tools/interrupt.h"
#include "tools/json.h"
#include "tools/local_cluster/health.h"
#include "tools/table.h"

namespace terrane::tools {
namespace {
using local_cluster::CheckHealth;

using std::chrono::milliseconds;

constexpr milliseconds kBetweenLooks{50};
constexpr milliseconds kLongSilence{5000};
// The shard's leader reports its replicas more often than this.
constexpr milliseconds kUntilReported{3000};
constexpr milliseconds kProbe{3'000};

struct ReplicaOptions {
  std::string shard;
  std::string replica;  // number, or the name of a process of the local cluster
  std::string with;     // replace: number of the new one
  std::string endpoint;
  Wait wait;
  bool no_wait = false;
};

absl::StatusOr<uint64_t> NumberOf(Cli& cli, std::string_view flag, const std::string& shard,
                                  const std::string& replica) {
  uint64_t number = 0;
  if (absl::SimpleAtoi(replica, &number) && number > 0) return number;
  if (cli.directory.empty()) {
    return InvalidArgument(flag, ": \"", replica,
                           "\" is not the number of a replica; give its number (terrane shard replica list ", shard,
                           "), or --dir of the local cluster to use names");
  }
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<LocalCluster> cluster, cli.OpenCluster());
  TERRANE_ASSIGN_OR_RETURN(const ProcessInfo info, cluster->Process(replica));
  if (info.process.role != Role::kShard) return InvalidArgument(flag, ": ", replica, " is not a replica of a shard");
  if (info.process.shard != shard) {
    return InvalidArgument(flag, ": ", replica, " is a replica of ", info.process.shard, ", not of ", shard);
  }
  return info.process.replica;
}

// The process of a replica, if the cluster is a local one.
std::optional<ProcessInfo> ProcessOf(Cli& cli, const std::string& shard, uint64_t replica) {
  if (cli.directory.empty()) return std::nullopt;
  absl::StatusOr<std::unique_ptr<LocalCluster>> cluster = cli.OpenCluster();
  if (!cluster.ok()) return std::nullopt;
  for (ProcessInfo& info : (*cluster)->Processes()) {
    if (info.process.shard == shard && info.process.replica == replica) return std::move(info);
  }
  return std::nullopt;
}

absl::StatusOr<v1::Shard> FindShard(Cli& cli, client::Client& client, const std::string& name) {
  TERRANE_ASSIGN_OR_RETURN(const v1::ListShardsResponse list, client.ListShards(cli.Call()));
  std::string names;
  for (const v1::Shard& shard : list.shards()) {
    if (shard.name() == name) return shard;
    StrAppend(&names, names.empty() ? "" : ", ", shard.name());
  }
  return NotFound("no shard ", name, ". Shards: ", names);
}

absl::StatusOr<v1::Shard> ChangeReplica(Cli& cli, client::Client& client, const std::string& shard,
                                        v1::ReplicaChange change, uint64_t replica, const std::string& endpoint = "") {
  v1::ChangeReplicaRequest request;
  request.set_shard(shard);
  request.set_change(change);
  request.set_replica_id(replica);
  request.set_endpoint(endpoint);
  absl::StatusOr<v1::ChangeReplicaResponse> response = client.ChangeReplica(request, cli.Call());
  if (!response.ok()) return Explain(client, response.status(), "", shard);
  return response->shard();
}

// Returns whether the replica votes. If not, `progress` says how far it is.
bool Votes(const v1::Shard& shard, uint64_t replica, std::string* progress) {
  const v1::ReplicaStatus* learner = nullptr;
  uint64_t leader_applied = 0;
  for (const v1::ReplicaStatus& status : shard.statistics().replicas()) {
    if (status.replica_id() == replica && !status.learner()) return true;
    if (status.replica_id() == replica) learner = &status;
    if (status.leader()) leader_applied = status.applied();
  }
  const std::string name = StrCat("replica ", replica, " of ", shard.name());
  if (shard.leader_endpoint().empty()) {
    *progress = StrCat(name, " waits: ", NoLeader(shard));
  } else if (learner == nullptr) {
    *progress = StrCat(name, " waits for a report of the leader");
  } else {
    *progress = StrCat(name, " fetches data: applied ", learner->applied(), " of ", leader_applied);
    if (learner->silent_ms() >= 1000) {
      StrAppend(progress, ", silent for ", learner->silent_ms() / 1000, " s");
    }
    if (learner->applied() == 0 && learner->silent_ms() >= kLongSilence.count()) {
      StrAppend(progress, "; the leader ", shard.leader_endpoint(), " must be in its --members");
    }
  }
  return false;
}

// Waits until the shard's leader reports that the replica votes. kCancelled: interrupted. kDeadlineExceeded: the limit
// has passed. Needs an InterruptWatch.
absl::Status AwaitVoter(Cli& cli, client::Client& client, const std::string& shard, uint64_t replica,
                        std::optional<milliseconds> limit) {
  const auto began = std::chrono::steady_clock::now();
  ProgressLine line(cli.err, cli.err_is_terminal, !cli.json);
  const std::string goes_on =
      StrCat("; replica ", replica, " of ", shard,
             " continues without this command. To see its state: terrane shard replica list ", shard);
  while (true) {
    absl::StatusOr<v1::Shard> state = FindShard(cli, client, shard);
    if (absl::IsNotFound(state.status())) return state.status();
    std::string progress;
    if (state.ok() && Votes(*state, replica, &progress)) return absl::OkStatus();
    line.Update(state.ok() ? progress : std::string(MessageOf(state.status())));
    if (Interrupted() != 0) return absl::CancelledError("interrupted" + goes_on);
    if (limit && std::chrono::steady_clock::now() - began >= *limit) {
      return absl::DeadlineExceededError(StrCat("no vote after ", limit->count(), " ms", goes_on));
    }
    std::this_thread::sleep_for(kBetweenLooks);
  }
}

// The time given with --wait, or else with --deadline.
std::optional<milliseconds> LimitOf(const Cli& cli, const ReplicaOptions& options) {
  return options.wait.limit ? options.wait.limit : cli.deadline;
}

void PrintReplicas(const Cli& cli, const v1::Shard& shard) {
  const auto silence = SilenceOf(shard);
  std::vector<std::vector<std::string>> rows = {{"replica", "endpoint", "role", "applied", "last heard"}};
  for (const v1::ShardReplica& replica : shard.replicas()) {
    std::string role = replica.non_voter() ? "non-voter" : replica.learner() ? "learner" : "voter";
    std::string applied = "-";
    std::string heard = "-";
    for (const v1::ReplicaStatus& status : shard.statistics().replicas()) {
      if (status.replica_id() != replica.replica_id()) continue;
      const bool leads = status.leader() && !silence;
      if (leads) role = "leader";
      if (status.fetching_checkpoint()) role += ", fetches a checkpoint";
      applied = StrCat(status.applied());
      heard = leads ? "-" : status.silent_ms() < 1000 ? "now" : StrCat(status.silent_ms() / 1000, " s ago");
    }
    rows.push_back({StrCat(replica.replica_id()), replica.endpoint(), role, applied, heard});
  }
  for (const std::string& line : Table({{.right = true}, {}, {}, {.right = true}, {}}, rows)) cli.Line(line);
  if (silence) {
    cli.Line(StrCat("the shard has been silent for ", silence->count(), " s; these figures are from its last report"));
  } else if (shard.leader_endpoint().empty()) {
    cli.Line("the shard has no known leader");
  }
}

absl::StatusOr<int> ListReplicas(Cli& cli, const ReplicaOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const v1::Shard shard, FindShard(cli, *client, options.shard));
  if (cli.json) {
    cli.Line(ToJson(shard));
  } else {
    PrintReplicas(cli, shard);
  }
  return kExitOk;
}

struct Added {
  uint64_t replica = 0;
  std::string endpoint;
  std::string name;  // of its process in a local cluster, otherwise empty
};

// Checks that a process answers at `endpoint`, before the shard adds it as a replica.
absl::Status Probe(const Cli& cli, const std::string& endpoint) {
  const rpc::TlsFiles tls = cli.Tls();
  // The shard may require a client certificate, which this command does not have.
  if (!tls.empty() && tls.certificate.empty()) return absl::OkStatus();
  if (CheckHealth(endpoint, std::min(kProbe, cli.Deadline()), tls).ok()) return absl::OkStatus();
  return Unavailable(endpoint, " does not answer: start terrane-shard with --join there first");
}

// The new replica of a cluster that is not a local one. `flag` is the option that gives its number.
absl::StatusOr<Added> Elsewhere(Cli& cli, const std::string& shard, std::string_view flag, const std::string& number,
                                const std::string& endpoint) {
  if (endpoint.empty()) {
    return InvalidArgument("--endpoint is missing. Start terrane-shard with --join on its machine, then add it with ",
                           flag, " NUMBER and --endpoint HOST:PORT; for a local cluster give --dir instead");
  }
  if (number.empty()) return InvalidArgument(flag, " is missing: the number that the new replica was started with");
  Added added;
  TERRANE_ASSIGN_OR_RETURN(added.replica, NumberOf(cli, flag, shard, number));
  added.endpoint = endpoint;
  TERRANE_RETURN_IF_ERROR(Probe(cli, endpoint));
  return added;
}

// Called if a replica could not be added, although its process was started. Stops the process, unless it may be a
// replica by now, and returns `failure` with a sentence about the process. `asked`: the shard was asked to add the
// replica. It may have done so, unless `failure` says that it refused.
absl::Status TakeBack(Cli& cli, client::Client& client, const std::string& shard, const Added& added,
                      const absl::Status& failure, bool asked) {
  const bool refused = !asked || absl::IsFailedPrecondition(failure) || absl::IsInvalidArgument(failure) ||
                       absl::IsNotFound(failure) || absl::IsUnimplemented(failure);
  const absl::StatusOr<v1::Shard> now = FindShard(cli, client, shard);
  bool member = !now.ok();
  if (now.ok()) {
    for (const v1::ShardReplica& replica : now->replicas()) {
      member = member || (replica.replica_id() == added.replica && replica.endpoint() == added.endpoint);
    }
  }
  std::string what;
  if (!refused || member) {
    what = StrCat(added.name,
                  " was started for it and runs; it may be a replica by now. To see it: terrane shard replica ",
                  "list ", shard, ". To remove it: terrane shard replica remove ", shard, " ", added.replica);
  } else {
    absl::Status stopped;
    if (auto cluster = cli.OpenCluster(); cluster.ok()) {
      stopped = (*cluster)->ForgetReplica(added.name).status();
    } else {
      stopped = cluster.status();
    }
    what = stopped.ok() ? StrCat(added.name, ", started for it, is stopped again; its directory is still there")
                        : StrCat(added.name, ", started for it, could not be stopped: ", MessageOf(stopped));
  }
  return absl::Status(failure.code(), StrCat(MessageOf(failure), ". ", what));
}

// Adds a replica as a learner. In a local cluster, first starts its process. Needs an InterruptWatch, so that Ctrl-C
// does not leave a process that no shard was asked to add.
absl::StatusOr<Added> StartAndAdd(Cli& cli, client::Client& client, const std::string& shard, std::string_view flag,
                                  const std::string& number, const std::string& endpoint) {
  if (!cli.directory.empty() && !(number.empty() && endpoint.empty())) {
    return InvalidArgument(endpoint.empty() ? flag : "--endpoint",
                           " is not for a local cluster: with --dir the process is started here, and its number "
                           "and endpoint are chosen");
  }
  if (cli.directory.empty()) {
    TERRANE_ASSIGN_OR_RETURN(Added added, Elsewhere(cli, shard, flag, number, endpoint));
    TERRANE_RETURN_IF_ERROR(ChangeReplica(cli, client, shard, v1::ADD, added.replica, added.endpoint).status());
    return added;
  }
  TERRANE_ASSIGN_OR_RETURN(const v1::Shard before, FindShard(cli, client, shard));
  if (before.leader_endpoint().empty()) {
    return Unavailable("shard ", shard, " has ", NoLeader(before), ". Its replicas can be changed when it has one");
  }
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<LocalCluster> cluster, cli.OpenCluster());
  TERRANE_ASSIGN_OR_RETURN(const ProcessInfo info, cluster->AddReplica(shard));
  const Added added{info.process.replica, info.process.endpoint, info.process.name};
  if (Interrupted() != 0) {
    return TakeBack(cli, client, shard, added, absl::CancelledError("interrupted"), /*asked=*/false);
  }
  const absl::Status changed = ChangeReplica(cli, client, shard, v1::ADD, added.replica, added.endpoint).status();
  if (!changed.ok()) return TakeBack(cli, client, shard, added, changed, /*asked=*/true);
  return added;
}

void PrintDone(const Cli& cli, const std::string& text, const std::string& shard, uint64_t replica) {
  if (cli.json) {
    cli.Line(JsonObject().Add("shard", shard).Add("replica", static_cast<int64_t>(replica)).Add("done", true).Finish());
  } else {
    cli.Line(text);
  }
}

std::string NameOf(const Added& added, const std::string& shard) {
  return added.name.empty() ? StrCat("replica ", added.replica, " of ", shard) : added.name;
}

absl::StatusOr<int> AddReplica(Cli& cli, const ReplicaOptions& options) {
  const InterruptWatch watch;
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const Added added,
                           StartAndAdd(cli, *client, options.shard, "--replica", options.replica, options.endpoint));
  if (!options.no_wait) {
    TERRANE_RETURN_IF_ERROR(AwaitVoter(cli, *client, options.shard, added.replica, LimitOf(cli, options)));
  }
  PrintDone(
      cli,
      StrCat(NameOf(added, options.shard), " at ", added.endpoint,
             options.no_wait ? " is a learner; it votes as soon as its data is nearly up to date" : " is a voter"),
      options.shard, added.replica);
  return kExitOk;
}

absl::StatusOr<int> PromoteReplica(Cli& cli, const ReplicaOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const uint64_t replica, NumberOf(cli, "replica", options.shard, options.replica));
  TERRANE_RETURN_IF_ERROR(ChangeReplica(cli, *client, options.shard, v1::PROMOTE, replica).status());
  PrintDone(cli, StrCat("replica ", replica, " of ", options.shard, " is a voter"), options.shard, replica);
  return kExitOk;
}

// Waits until `shard replica list` shows the shard without the replica.
void AwaitReport(Cli& cli, client::Client& client, const std::string& shard, uint64_t replica) {
  const auto end = std::chrono::steady_clock::now() + kUntilReported;
  while (std::chrono::steady_clock::now() < end && Interrupted() == 0) {
    const absl::StatusOr<v1::Shard> state = FindShard(cli, client, shard);
    if (!state.ok()) return;
    const auto& replicas = state->replicas();
    const auto same = [replica](const v1::ShardReplica& known) { return known.replica_id() == replica; };
    if (std::none_of(replicas.begin(), replicas.end(), same)) return;
    std::this_thread::sleep_for(kBetweenLooks);
  }
}

// Removes the replica from its group. In a local cluster also stops its process.
absl::Status Remove(Cli& cli, client::Client& client, const std::string& shard, uint64_t replica) {
  TERRANE_ASSIGN_OR_RETURN(const v1::Shard before, FindShard(cli, client, shard));
  bool member = false;
  for (const v1::ShardReplica& known : before.replicas()) member = member || known.replica_id() == replica;
  const std::optional<ProcessInfo> process = ProcessOf(cli, shard, replica);
  if (!member && !process) return NotFound("shard ", shard, " has no replica ", replica);
  TERRANE_RETURN_IF_ERROR(ChangeReplica(cli, client, shard, v1::REMOVE, replica).status());
  AwaitReport(cli, client, shard, replica);
  if (!process) return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<LocalCluster> cluster, cli.OpenCluster());
  return cluster->ForgetReplica(process->process.name).status();
}

absl::StatusOr<int> RemoveReplica(Cli& cli, const ReplicaOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const uint64_t replica, NumberOf(cli, "replica", options.shard, options.replica));
  const std::optional<ProcessInfo> process = ProcessOf(cli, options.shard, replica);
  TERRANE_RETURN_IF_ERROR(Remove(cli, *client, options.shard, replica));
  PrintDone(cli,
            StrCat("replica ", replica, " of ", options.shard, " is removed",
                   process ? StrCat("; its directory is still there: ", process->directory.native())
                           : ". Its process can be stopped"),
            options.shard, replica);
  return kExitOk;
}

absl::StatusOr<int> ReplaceReplica(Cli& cli, const ReplicaOptions& options) {
  const InterruptWatch watch;
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const uint64_t old, NumberOf(cli, "replica", options.shard, options.replica));
  TERRANE_ASSIGN_OR_RETURN(const v1::Shard before, FindShard(cli, *client, options.shard));
  bool member = false;
  for (const v1::ShardReplica& known : before.replicas()) member = member || known.replica_id() == old;
  if (!member) return NotFound("shard ", options.shard, " has no replica ", old);
  TERRANE_ASSIGN_OR_RETURN(const Added added,
                           StartAndAdd(cli, *client, options.shard, "--with", options.with, options.endpoint));
  absl::Status done = AwaitVoter(cli, *client, options.shard, added.replica, LimitOf(cli, options));
  if (done.ok()) done = Remove(cli, *client, options.shard, old);
  if (!done.ok()) {
    return absl::Status(
        done.code(), StrCat(MessageOf(done), ". Replica ", old, " was not removed. Run terrane shard replica remove ",
                            options.shard, " ", old, " when replica ", added.replica, " votes"));
  }
  PrintDone(cli, StrCat(NameOf(added, options.shard), " at ", added.endpoint, " has taken the place of replica ", old),
            options.shard, added.replica);
  return kExitOk;
}

absl::StatusOr<int> StepDownLeader(Cli& cli, const ReplicaOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  v1::StepDownRequest request;
  request.set_shard(options.shard);
  if (!options.replica.empty()) {
    TERRANE_ASSIGN_OR_RETURN(const uint64_t to, NumberOf(cli, "--to", options.shard, options.replica));
    request.set_to(to);
  }
  const absl::StatusOr<v1::StepDownResponse> response = client->StepDown(request, cli.Call());
  if (!response.ok()) return Explain(*client, response.status(), "", options.shard);
  if (cli.json) {
    cli.Line(ToJson(*response));
  } else {
    cli.Line(
        StrCat("replica ", response->leader(), " leads ", options.shard, " now, at ", response->leader_endpoint()));
  }
  return kExitOk;
}

}  // namespace

void AddReplicaCommands(Command& shard, Cli& cli) {
  Command& group = shard.AddCommand("replica", "Replicas of a shard: list, add, promote, remove, replace");
  group.Alias("replicas");
  const auto add = [&](const std::string& name, const std::string& help,
                       absl::StatusOr<int> (*run)(Cli&, const ReplicaOptions&)) {
    auto options = std::make_shared<ReplicaOptions>();
    Command& command = AddCommand(group, cli, name, help, options, run);
    command.Add("shard", &options->shard, "Name of the shard: s1").Required();
    return std::pair<Command&, ReplicaOptions&>(command, *options);
  };
  const std::string which = "Its number, or the name of its process in a local cluster: 2 or s1-b";

  add("list", "List the replicas with their roles and log positions", ListReplicas)
      .first.Example("terrane shard replica list s1");
  {
    auto [command, options] = add("add", "Add a replica; wait until it has copied the data and votes", AddReplica);
    command.Example("terrane shard replica add s1 --dir /tmp/terrane");
    command.Example("terrane shard replica add s1 --replica 4 --endpoint 10.0.0.4:7000");
    command.Add("--replica", &options.replica, "The number that it was started with; not for a local cluster")
        .Type("NUMBER");
    command.Add("--endpoint", &options.endpoint, "Where it listens; not for a local cluster").Type("HOST:PORT");
    command.Add("--wait", &options.wait, "Wait for its vote this long at most (default: as long as it takes)");
    command.Add("--no-wait", &options.no_wait, "Do not wait for its vote");
  }
  {
    auto [command, options] = add("promote", "Make a replica that was added a voter now", PromoteReplica);
    command.Example("terrane shard replica promote s1 4");
    command.Add("replica", &options.replica, which).Required();
  }
  {
    auto [command, options] = add("remove", "Remove a replica from its shard", RemoveReplica);
    command.Example("terrane shard replica remove s1 2");
    command.Add("replica", &options.replica, which).Required();
  }
  {
    auto [command, options] = add("replace", "Add a replica, wait until it votes, then remove another", ReplaceReplica);
    command.Example("terrane shard replica replace s1 s1-b --dir /tmp/terrane");
    command.Example("terrane shard replica replace s1 2 --with 4 --endpoint 10.0.0.4:7000");
    command.Add("replica", &options.replica, "The replica to remove. " + which).Required();
    command.Add("--with", &options.with, "Number of the new one; not for a local cluster").Type("NUMBER");
    command.Add("--endpoint", &options.endpoint, "Where the new one listens; not for a local cluster")
        .Type("HOST:PORT");
    command.Add("--wait", &options.wait, "Wait for its vote this long at most (default: as long as it takes)");
  }
  auto step = std::make_shared<ReplicaOptions>();
  Command& command = AddCommand(shard, cli, "step-down", "Let another replica of the shard lead", step, StepDownLeader);
  command.Example("terrane shard step-down s1 --to 2");
  command.Add("shard", &step->shard, "Name of the shard: s1").Required();
  command.Add("--to", &step->replica, which + " (default: the replica that is most up to date)").Type("REPLICA");
}

}  // namespace terrane::tools
