// terrane status, terrane check.
#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "cluster/health/fullest_disk.h"
#include "common/base/progress.h"
#include "common/base/units.h"
#include "common/runtime/process.h"
#include "tools/cli_command.h"
#include "tools/commands/cluster/cli_node.h"
#include "tools/json.h"
#include "tools/migration_text.h"
#include "tools/replica_table.h"
#include "tools/status_query.h"

namespace terrane::tools {
namespace {

// Log entries. Healthy replicas lag by fewer than this while documents are written.
constexpr uint64_t kWorthTelling = 1'000;

struct StatusOptions {};
struct CheckOptions {
  std::string collection;
  bool skip_documents = false;
};

std::string MetadataLine(const v1::StatusResponse& status) {
  int reachable = 0;
  std::string leader = "no leader";
  for (const v1::MetadataNode& node : status.metadata()) {
    reachable += node.reachable();
    if (node.leader()) leader = StrCat("leader m", node.replica_id(), " (term ", node.term(), ")");
  }
  return StrCat("  metadata   ", reachable, " of ", Plural(status.metadata_size(), "node"), ", ", leader);
}

// "3 replicas, 1 learner among them, the slowest lags by 2,345 entries". Silent replicas are listed as problems.
std::string Replicas(const v1::ShardStatistics& statistics) {
  uint64_t leader_applied = 0;
  uint64_t behind = 0;
  int learners = 0;
  int non_voters = 0;
  for (const v1::ReplicaStatus& replica : statistics.replicas()) {
    if (replica.leader()) leader_applied = replica.applied();
    if (replica.learner()) ++(replica.non_voter() ? non_voters : learners);
  }
  for (const v1::ReplicaStatus& replica : statistics.replicas()) {
    behind = std::max(behind, leader_applied - std::min(leader_applied, replica.applied()));
  }
  std::string text = Plural(statistics.replicas_size(), "replica");
  if (learners > 0) StrAppend(&text, ", ", Plural(learners, "learner"), " among them");
  if (non_voters > 0) StrAppend(&text, ", ", Plural(non_voters, "non-voter"), " among them");
  if (behind >= kWorthTelling)
    StrAppend(&text, ", the slowest lags by ", Count(static_cast<int64_t>(behind)), " entries");
  return text;
}

std::string ShardLine(const v1::Shard& shard) {
  const v1::ShardStatistics& s = shard.statistics();
  std::string line = StrCat("  shard ", absl::StrFormat("%-4s", shard.name()), " ");
  if (shard.leader_endpoint().empty()) return line + NoLeader(shard);
  StrAppend(&line, "leader at ", shard.leader_endpoint(), ", ");
  if (shard.has_drain()) line += s.chunks() == 0 ? "drained, " : "drains, ";
  if (s.replicas_size() > 1) StrAppend(&line, Replicas(s), ", ");
  StrAppend(&line, Plural(s.chunks(), "chunk"), ", ", FormatBytes(s.document_bytes()));
  if (s.oplog_seconds() > 0) {
    StrAppend(&line, ", changes kept ", FormatMillis(1000.0 * static_cast<double>(s.oplog_seconds())));
  }
  if (s.disk_total_bytes() > 0) {
    const double full = health::FullestDisk(s).Fullness();
    StrAppend(&line, ", disk ", absl::StrFormat("%.0f", 100 * full), " % full");
  }
  return line;
}

// "  cache s1   8.5 GB, 12 MB used, a share of the machine's memory of 26 GB". Empty: the shard does not say.
std::string CacheLine(const v1::Shard& shard) {
  const v1::CacheStatus& cache = shard.statistics().cache();
  if (shard.leader_endpoint().empty() || cache.bytes() == 0) return "";
  std::string line = StrCat("  cache ", absl::StrFormat("%-4s", shard.name()), " ", FormatBytes(cache.bytes()), ", ",
                            FormatBytes(cache.used_bytes()), " used, ");
  switch (cache.follows()) {
    case v1::CacheStatus::MACHINE:
      return StrCat(line, "a share of the machine's memory of ", FormatBytes(cache.memory_bytes()));
    case v1::CacheStatus::CGROUP:
      return StrCat(line, "a share of the cgroup's memory limit of ", FormatBytes(cache.memory_bytes()));
    default:
      return line + "of fixed size";
  }
}

std::string TransportText(const v1::RequestTransport& transport) {
  switch (transport.kind()) {
    case v1::RequestTransport::FRAMES:
      return "frames";
    case v1::RequestTransport::GRPC:
      return "gRPC, because " + transport.reason();
    case v1::RequestTransport::WITHIN_PROCESS:
      return "within the process";
    default:
      return "none yet";
  }
}

// "  requests   to shards: frames", or a line for each way if there are several.
void ShowTransports(Cli& cli, const v1::StatusResponse& status) {
  std::map<std::string, std::vector<std::string>> shards;  // by how requests travel to them
  for (const v1::RequestTransport& transport : status.request_transports()) {
    shards[TransportText(transport)].push_back(transport.shard());
  }
  for (const auto& [text, names] : shards) {
    cli.Line(StrCat("  requests   to ", shards.size() == 1 ? "shards" : absl::StrJoin(names, ", "), ": ", text));
  }
}

// Below feature level 16 the metadata service does not know the nodes. They are the addresses of members, if one has several
// roles.
std::vector<v1::NodeInfo> NodesOf(const v1::StatusResponse& status) {
  if (!status.nodes().empty()) return {status.nodes().begin(), status.nodes().end()};
  std::map<std::string, v1::NodeInfo> by_address;
  const auto add = [&](const auto& member, const std::string& shard) -> v1::NodeInfo& {
    v1::NodeInfo& node = by_address[member.endpoint()];
    node.set_answers(node.answers() || node.roles().empty());
    node.set_number(member.replica_id());
    node.set_address(member.endpoint());
    v1::NodeInfo::Role& role = *node.add_roles();
    role.set_shard(shard);
    role.set_leader(member.leader());
    return node;
  };
  for (const v1::MetadataNode& metadata : status.metadata()) add(metadata, "").set_answers(metadata.reachable());
  bool shared = false;
  for (const v1::Shard& shard : status.shards()) {
    for (const v1::ReplicaStatus& replica : shard.statistics().replicas())
      shared = add(replica, shard.name()).roles_size() > 1 || shared;
  }
  std::vector<v1::NodeInfo> nodes;
  for (auto& [address, node] : by_address) {
    if (shared) nodes.push_back(std::move(node));
  }
  std::ranges::sort(nodes, {}, &v1::NodeInfo::number);
  return nodes;
}

void ShowNodes(Cli& cli, const v1::StatusResponse& status) {
  const std::vector<v1::NodeInfo> nodes = NodesOf(status);
  for (const v1::NodeInfo& node : nodes) {
    const std::string remarks = RemarksOn(node);
    cli.Line(StrCat("  node ", absl::StrFormat("%-6u", node.number()), node.address(),
                    node.region().empty() ? "" : " in ", node.region(), ", ", RolesOf(node),
                    remarks.empty() ? "" : ", ", remarks));
  }
  if (status.copies() > 1) return;
  if (nodes.size() == 1) {
    cli.Line("             The data has only this copy. To add nodes: terrane serve --dir DIR --join HOST:PORT");
  } else if (nodes.size() == 2) {
    cli.Line("             With a third node, the cluster survives the loss of any (terrane serve --join HOST:PORT)");
  }
}

// "; any one region (ap, eu, us)" or "; the region ap, but not eu or us"
std::string SurvivedPlaces(const std::string& kind, const google::protobuf::RepeatedPtrField<std::string>& survived,
                           const google::protobuf::RepeatedPtrField<std::string>& needed) {
  if (survived.empty()) return needed.empty() ? "" : "; no " + kind;
  if (needed.empty()) return StrCat("; any one ", kind, " (", absl::StrJoin(survived, ", "), ")");
  return StrCat("; the ", kind, " ", absl::StrJoin(survived, " or "), ", but not ", absl::StrJoin(needed, " or "));
}

std::string SurvivalLine(const v1::StatusResponse& status) {
  const v1::Survival& survives = status.survives();
  const char* const unit = status.nodes().empty() ? "replica" : "node";
  return StrCat("  survives   the loss of ",
                survives.nodes() == 0 ? StrCat("no ", unit) : "any " + Plural(survives.nodes(), unit),
                SurvivedPlaces("region", survives.regions(), survives.needed_regions()),
                SurvivedPlaces("failure domain", survives.failure_domains(), survives.needed_failure_domains()));
}

std::string Moves(const google::protobuf::RepeatedPtrField<v1::Migration>& active) {
  std::set<uint64_t> folds;
  int windows = 0;
  int paused = 0;
  int n = 0;
  for (const v1::Migration& m : active) {
    // Its way back is a part of a reversible move, and a fold counts as one move.
    if (m.reverses() != 0 || (m.fold() != 0 && !folds.insert(m.fold()).second)) continue;
    ++(HasOpenWindow(m) ? windows : m.paused() ? paused : n);
  }
  return StrCat(n == 0   ? "no move is running"
                : n == 1 ? "1 move is running"
                         : StrCat(n, " moves are running"),
                paused == 0 ? "" : StrCat(", ", paused, " paused"),
                windows == 0 ? "" : StrCat(", ", windows, " can be taken back"));
}

void ShowProblems(Cli& cli, const v1::StatusResponse& status) {
  for (const std::string& problem : status.problems()) cli.Line("  problem    " + problem);
  for (const std::string& warning : status.warnings()) cli.Line("  warning    " + warning);
}

void ShowReplicaTable(Cli& cli, const v1::StatusResponse& status) {
  std::string_view label = "  replicas   ";
  for (const std::string& line : ReplicaTable(status)) cli.Line(StrCat(std::exchange(label, "             "), line));
}

void ShowBackups(Cli& cli, const v1::StatusResponse& status) {
  const auto show = [&cli](const v1::LastBackup& backup) {
    const std::string age = FormatMillis(static_cast<double>(backup.age_ms())) + " old";
    cli.Line(StrCat("  backup     ", backup.until_ms() == 0 ? "unfinished" : age, ", in ", backup.place()));
  };
  for (const v1::LastBackup& backup : status.continuous_backups()) show(backup);
  if (status.has_last_backup() &&
      !std::ranges::contains(status.continuous_backups(), status.last_backup().place(), &v1::LastBackup::place))
    show(status.last_backup());
}

absl::StatusOr<int> ShowStatus(Cli& cli, const StatusOptions&) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const v1::StatusResponse status, AskForStatus(*client, cli.Deadline()));
  const int exit = status.problems().empty() ? kExitOk : kExitFailure;
  if (cli.json) {
    cli.Line(ToJson(status));
    return exit;
  }
  if (status.partial()) {
    cli.Line(Plural(status.problems_size(), "problem") +
             ": the metadata service does not answer, so this is the view of one proxy");
    ShowProblems(cli, status);
    ShowReplicaTable(cli, status);
    return exit;
  }
  cli.Line(StrCat(exit == kExitOk ? "healthy" : Plural(status.problems_size(), "problem"), ": ",
                  Plural(status.shards_size(), "shard"), ", ", Plural(status.chunks(), "chunk"), ", ",
                  Plural(status.documents(), "document"), ", ", FormatBytes(status.bytes()), "; ",
                  Moves(status.active_migrations())));
  ShowProblems(cli, status);
  cli.Line(MetadataLine(status));
  for (const v1::Shard& shard : status.shards()) {
    cli.Line(ShardLine(shard));
    if (const std::string cache = CacheLine(shard); !cache.empty()) cli.Line(cache);
  }
  if (status.has_survives()) cli.Line(SurvivalLine(status));
  if (!status.balancer().empty()) cli.Line("  balancer   " + status.balancer());
  ShowBackups(cli, status);
  ShowTransports(cli, status);
  std::map<uint64_t, int> moves_of_jobs;
  for (const v1::Migration& m : status.active_migrations()) moves_of_jobs[m.job()] += m.reverses() == 0 ? 1 : 0;
  moves_of_jobs.erase(0);
  for (const auto& [job, moves] : moves_of_jobs)
    cli.Line(StrCat("  job ", job, "      moves a shard, with ", Plural(moves, "open move"), ". See terrane job show ",
                    job));
  for (const v1::Migration& m : status.active_migrations()) {
    if (m.job() != 0) continue;
    // The move that it would take back has a line.
    if (m.reverses() != 0 && m.wish() == v1::Migration::NO_WISH) continue;
    cli.Line(StrCat("  move ", m.id(), "     ", m.source(), " -> ", m.target(), ", ",
                    m.fold() == 0 ? "" : StrCat(m.id() - m.fold() + 1, " of ", m.fold_moves(), " in a fold, "),
                    m.batch() == 0 ? "" : StrCat(m.id() - m.batch() + 1, " of ", m.fold_moves(), " in a batch, "),
                    StateText(m), ". See terrane move show ", m.id()));
  }
  ShowNodes(cli, status);
  ShowReplicaTable(cli, status);
  for (const std::string& door : status.open()) cli.Line("  open       " + door);
  if (status.possible_level() > status.feature_level()) {
    cli.Line("  upgrade    all processes have the new version. To finish: terrane upgrade finish");
  }
  return exit;
}

absl::StatusOr<int> CheckCluster(Cli& cli, const CheckOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  v1::CheckRequest request;
  request.set_collection(options.collection);
  request.set_skip_documents(options.skip_documents);
  ProgressLine progress(cli.err, cli.err_is_terminal, !cli.json);
  absl::StatusOr<int64_t> findings = client->Check(request, [&](const v1::CheckEvent& event) {
    if (cli.json) {
      cli.Line(ToJson(event));
    } else if (event.kind() == v1::CheckEvent::PROGRESS) {
      progress.Update(event.text());
    } else if (event.kind() == v1::CheckEvent::FINDING) {
      cli.Line("wrong: " + event.text());
    } else {
      cli.Line(StrCat(
          event.findings() == 0 ? "no problem found" : Plural(event.findings(), "problem") + " found", ": ",
          Plural(event.chunks_checked(), "chunk"), ", ",
          options.skip_documents ? "documents not read" : Plural(event.documents_checked(), "document") + " read"));
    }
    cli.out << std::flush;
  });
  if (!findings.ok()) return Explain(*client, findings.status(), options.collection);
  return *findings == 0 ? kExitOk : kExitFailure;
}

}  // namespace

void AddStatusCommands(Command& root, Cli& cli) {
  AddCommand(root, cli, "status", "Show whether the cluster is healthy; exit code 1 if not",
             std::make_shared<StatusOptions>(), ShowStatus)
      .ListedAs(kHealthListing)
      .Example("terrane status");
  AddDiagnoseCommand(root, cli);
  auto check = std::make_shared<CheckOptions>();
  Command& command =
      AddCommand(root, cli, "check", "Compare stored documents with their checksums", check, CheckCluster);
  command.ListedAs("Compare documents with checksums; compare replicas").Example("terrane check shop.orders");
  command.Add("collection", &check->collection, "Check only this collection");
  command.Add("--skip-documents", &check->skip_documents, "Compare only the records about chunks, which is quick");
  AddVerifyCommand(root, cli);
}

}  // namespace terrane::tools
