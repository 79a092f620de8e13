// terrane shard recover, terrane metadata recover: a group that has lost most of its replicas continues from one.
#include <algorithm>
#include <thread>
#include <tuple>

#include "common/base/units.h"
#include "common/runtime/process.h"
#include "terrane/v1/backup.pb.h"
#include "tools/cli_command.h"
#include "tools/json.h"
#include "tools/prompt.h"
#include "tools/table.h"

namespace terrane::tools {
namespace {

constexpr std::chrono::seconds kTimeToRecover(120);
constexpr std::chrono::seconds kTimeToServe(20);
constexpr std::chrono::milliseconds kBetweenInspections(100);

struct RecoverOptions {
  std::string shard;  // empty: the metadata service
  std::string from;
  bool yes = false;

  std::string Group() const { return shard.empty() ? "the metadata service" : "shard " + shard; }
};

std::string LastResortOf(const RecoverOptions& options) {
  return options.shard.empty() ? "terrane metadata rebuild"
                               : StrCat("terrane shard restore ", options.shard, " BACKUP");
}

absl::StatusOr<v1::InspectGroupResponse> InspectGroup(Cli& cli, client::Client& client, const std::string& shard) {
  v1::InspectGroupRequest request;
  v1::InspectGroupResponse group;
  request.set_shard(shard);
  TERRANE_RETURN_IF_ERROR(client.Administer(request, &group, cli.Call()));
  return group;
}

bool HasOlderLog(const v1::InspectedReplica& a, const v1::InspectedReplica& b) {
  return std::tuple(a.log().has_data(), a.log().last_term(), a.log().last()) <
         std::tuple(b.log().has_data(), b.log().last_term(), b.log().last());
}

std::string StandingText(const v1::InspectedReplica& replica) {
  if (!replica.has_log()) return "does not answer: " + replica.error();
  const v1::LogReport& log = replica.log();
  if (!log.has_data()) return "has a new, empty directory";
  std::string text = StrCat("has the log up to position ", log.last(), " (term ", log.last_term(), "); ");
  if (log.has_leader()) return text + "has a leader";
  if (log.without_leader_ms() < 0) return text + "has had no leader since it started";
  return StrCat(text, "last had a leader ", log.without_leader_ms() / 1000, " s ago");
}

void PrintGroup(std::ostream& out, const v1::InspectGroupResponse& group) {
  std::vector<std::vector<std::string>> rows;
  for (const v1::InspectedReplica& replica : group.replicas())
    rows.push_back({replica.has_log() ? StrCat("  replica ", replica.log().replica_id()) : "  replica",
                    replica.endpoint(), StandingText(replica)});
  for (const std::string& line : Table({{}, {}, {}}, rows)) out << line << "\n";
}

// --from is a number, an address, or the name of a process of a local cluster.
absl::StatusOr<v1::InspectedReplica> ChooseSurvivor(const Cli& cli, const RecoverOptions& options,
                                                    const v1::InspectGroupResponse& group) {
  const auto& replicas = group.replicas();
  if (std::any_of(replicas.begin(), replicas.end(), [](const auto& replica) { return replica.log().has_leader(); }))
    return FailedPrecondition(options.Group(), " has a leader, so it needs no recovery");
  const auto newest = std::max_element(replicas.begin(), replicas.end(), HasOlderLog);
  if (newest == replicas.end() || !newest->log().has_data())
    return FailedPrecondition("no replica of ", options.Group(),
                              " that answers has data. Start the survivor. If there is none: ", LastResortOf(options));
  std::string endpoint = options.from;
  if (const auto cluster = cli.OpenCluster(); cluster.ok()) {
    if (const auto process = (*cluster)->Process(options.from); process.ok()) endpoint = process->process.endpoint;
  }
  const std::string advice = StrCat("The newest log is that of --from ", newest->log().replica_id());
  for (const v1::InspectedReplica& replica : replicas) {
    if (replica.endpoint() != endpoint && (!replica.has_log() || StrCat(replica.log().replica_id()) != options.from))
      continue;
    if (!replica.log().has_data())
      return FailedPrecondition("the replica at ", replica.endpoint(), " ", StandingText(replica), ". ", advice);
    if (HasOlderLog(replica, *newest))
      return FailedPrecondition("replica ", replica.log().replica_id(), " would lose more than another one. ", advice);
    return replica;
  }
  if (options.from.empty()) return InvalidArgument("--from is missing: the replica that has survived. ", advice);
  return NotFound("no replica ", options.from, " of ", options.Group(), " answers. ", advice);
}

void PrintRisks(Cli& cli, client::Client& client, const RecoverOptions& options, const v1::LogReport& log,
                std::ostream& out) {
  out << "If " << options.Group() << " continues from replica " << log.replica_id() << ":\n"
      << "  - " << (options.shard.empty() ? "Changes of collections, chunks and users" : "Writes") << " after position "
      << log.last() << " are lost, also acknowledged ones. Only the lost replicas know how many there are.\n";
  if (!options.shard.empty()) {
    const v1::ListShardsResponse shards =
        client.ListShards({.deadline = std::chrono::seconds(2)}).value_or(v1::ListShardsResponse());
    for (const v1::Shard& shard : shards.shards()) {
      const uint64_t reported = shard.statistics().applied();
      if (shard.name() != options.shard || reported == 0) continue;
      out << "  - In its last report the leader was at position " << reported << ", so "
          << (reported > log.last() ? "at least " + FormatCount(static_cast<int64_t>(reported - log.last())) +
                                          " of its entries cannot be saved"
                                    : "only what came after that report, about a second, can be lost")
          << ".\n";
    }
  }
  if (options.shard.empty()) {
    out << "  - If it has missed a collection, an index or a move, it refuses to serve. Then: terrane metadata "
           "rebuild\n"
        << "  - If it has missed the first user, clients need no login afterwards.\n";
  }
  out << "  - The other replicas must never start with their old directories again. Make sure that they are stopped.\n";
  cli.out << std::flush;
}

absl::Status DoesNotServe(const RecoverOptions& options, const v1::InspectedReplica& survivor) {
  return FailedPrecondition(
      options.Group(), " does not serve all data from the replica at ", survivor.endpoint(),
      ". That may have missed a new collection, an index or a move; its log says more. If so, stop it, "
      "and use ",
      LastResortOf(options));
}

absl::Status AwaitLeader(Cli& cli, client::Client& client, const RecoverOptions& options,
                         const v1::InspectedReplica& survivor) {
  auto answered = std::chrono::steady_clock::now();
  const auto limit = answered + kTimeToRecover;
  for (; std::chrono::steady_clock::now() < limit; std::this_thread::sleep_for(kBetweenInspections)) {
    const v1::InspectGroupResponse group =
        InspectGroup(cli, client, options.shard).value_or(v1::InspectGroupResponse());
    for (const v1::InspectedReplica& replica : group.replicas()) {
      if (replica.endpoint() == survivor.endpoint() && replica.log().has_leader()) return absl::OkStatus();
      if (replica.endpoint() == survivor.endpoint() && replica.has_log()) answered = std::chrono::steady_clock::now();
    }
    // A metadata node starts quickly, so it has ended. A shard may take long to open its store.
    if (options.shard.empty() && std::chrono::steady_clock::now() - answered > kTimeToServe)
      return DoesNotServe(options, survivor);
  }
  return absl::DeadlineExceededError(StrCat("the replica at ", survivor.endpoint(), " does not lead after ",
                                            kTimeToRecover.count(), " s; its log says why"));
}

bool Serves(client::Client& client, const RecoverOptions& options) {
  const client::CallOptions call{.deadline = std::chrono::seconds(5)};
  if (options.shard.empty()) {
    // The metadata leader first asks the shards whether they know more than it does. If so, it ends without an answer.
    v1::Catalog catalog;
    return client.Administer(v1::GetCatalogRequest(), &catalog, call).ok();
  }
  const absl::StatusOr<v1::ListChunksResponse> list = client.ListChunks("", call);
  return list.ok() && std::ranges::none_of(list->chunks(), [&](const v1::ChunkInfo& info) {
           return info.chunk().shard() == options.shard && !info.has_digest();
         });
}

absl::Status AwaitService(client::Client& client, const RecoverOptions& options, const v1::InspectedReplica& survivor) {
  const auto limit = std::chrono::steady_clock::now() + kTimeToServe;
  for (; std::chrono::steady_clock::now() < limit; std::this_thread::sleep_for(kBetweenInspections)) {
    if (Serves(client, options)) return absl::OkStatus();
  }
  return DoesNotServe(options, survivor);
}

absl::StatusOr<int> RecoverGroup(Cli& cli, const RecoverOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const v1::InspectGroupResponse group, InspectGroup(cli, *client, options.shard));
  std::ostream& out = cli.json ? cli.err : cli.out;
  PrintGroup(out, group);
  TERRANE_ASSIGN_OR_RETURN(const v1::InspectedReplica survivor, ChooseSurvivor(cli, options, group));
  PrintRisks(cli, *client, options, survivor.log(), out);
  if (!options.yes && Ask("Type recover to continue: ") != "recover")
    return FailedPrecondition("nothing was changed. To confirm without a terminal, add --yes");
  v1::RecoverGroupRequest request;
  v1::RecoverGroupResponse response;
  request.set_shard(options.shard);
  request.set_endpoint(survivor.endpoint());
  request.set_last(survivor.log().last());
  const absl::Status ordered = client->Administer(request, &response, cli.Call(), /*once=*/true);
  // The proxy may be a part of the survivor, which starts again.
  if (!absl::IsUnavailable(ordered)) TERRANE_RETURN_IF_ERROR(ordered);
  TERRANE_RETURN_IF_ERROR(AwaitLeader(cli, *client, options, survivor));
  TERRANE_RETURN_IF_ERROR(AwaitService(*client, options, survivor));
  cli.Line(
      cli.json
          ? ToJson(survivor)
          : StrCat(options.Group(), " serves again, with replica ", survivor.log().replica_id(),
                   " as its only voter. Next: start the lost replicas with empty directories, or replace them; then "
                   "run terrane check"));
  return kExitOk;
}

}  // namespace

void AddRecoverCommands(Command& root, Cli& cli) {
  for (const bool of_shard : {true, false}) {
    const auto options = std::make_shared<RecoverOptions>();
    Command& command =
        AddCommand(*root.Find(of_shard ? "shard" : "metadata"), cli, "recover",
                   "Continue from one replica after most are lost for good; may lose writes", options, RecoverGroup);
    command.Example(of_shard ? "terrane shard recover s1 --from 2" : "terrane metadata recover --from 2");
    if (of_shard) {
      command
          .Add("shard", "SHARD", "Name of the shard",
               [options](const std::string& name) {
                 options->shard = name;
                 return name.empty() ? InvalidArgument("the name of the shard is empty") : absl::OkStatus();
               })
          .Required();
    }
    command
        .Add("--from", &options->from, "Number or address of the survivor; without it, the command shows the replicas")
        .Type("REPLICA");
    command.Add("--yes", &options->yes, "Do not ask for a confirmation");
  }
}

}  // namespace terrane::tools
