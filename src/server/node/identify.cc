#include "server/node/identify.h"

#include <algorithm>
#include <map>
#include <optional>
#include <thread>

#include "absl/strings/str_join.h"
#include "common/base/mutex.h"
#include "common/base/random.h"
#include "common/base/status.h"
#include "common/runtime/known_endpoints.h"
#include "common/runtime/logging.h"
#include "common/runtime/process.h"
#include "net/rpc/server.h"
#include "raft/replication/transport_switch.h"
#include "server/node/adopt.h"
#include "server/node/founding.h"
#include "server/node/heartbeat_link.h"
#include "server/node/join_plan.h"

namespace terrane::node {
namespace {

using replication::ForeignCall;

constexpr std::chrono::milliseconds kBetweenLooksAtPeers(100);
// Twice the longest pause between a channel's attempts to connect.
constexpr std::chrono::milliseconds kTimeToReconnect(600);
constexpr std::chrono::seconds kTimeForStatus(3);

// A server that tells all other callers to try elsewhere.
absl::StatusOr<std::unique_ptr<rpc::Server>> ListenOnlyFor(grpc::Service* service, const NodeOptions& options,
                                                           std::string reason) {
  return rpc::Server::Start({.address = options.listen,
                             .tls = options.tls,
                             .insecure = options.insecure,
                             .introduction = std::move(reason),
                             .serves_applications = true,
                             .starting = true},
                            {service});
}

// Gives a cluster that has a member at this address the time to elect a leader and to call.
absl::StatusOr<std::optional<ForeignCall>> AwaitForeignCall(const NodeOptions& options, const std::string& cluster) {
  struct {
    Mutex mutex;
    ConditionVariable changed;
    std::optional<ForeignCall> call ABSL_GUARDED_BY(mutex);
  } heard;
  replication::TransportSwitch peers;
  peers.Expect(cluster, [&](const ForeignCall& call) {
    MutexLock lock(heard.mutex);
    if (!heard.call || heard.call->address.empty()) heard.call = call;
    heard.changed.notify_all();
  });
  TERRANE_ASSIGN_OR_RETURN(const auto server, ListenOnlyFor(peers.service(), options, "the node is starting"));
  MutexLock lock(heard.mutex);
  heard.changed.wait_for(
      lock, options.metadata.timeouts.election_max + kTimeToReconnect,
      [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(heard.mutex) { return heard.call && !heard.call->address.empty(); });
  lock.unlock();
  server->Shutdown(std::chrono::milliseconds(0));
  lock.lock();
  return heard.call;
}

NodeFile FirstNode(const NodeOptions& options, const std::string& address, std::string cluster) {
  NodeFile first;
  first.cluster = std::move(cluster);
  first.address = address;
  if (!options.shard.empty()) first.shard = options.shard;
  first.metadata_folder = NodeFile::kMetadataFolder;
  first.shard_folder = first.shard;
  return first;
}

absl::StatusOr<v1::StatusResponse> StatusFrom(const std::string& contact, const NodeOptions& options,
                                              std::chrono::seconds limit) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, client::Client::Connect(Access(contact, options.tls)));
  return client->Status({.deadline = limit});
}

// Completes the planned file, and tells the metadata service if that knows nodes.
absl::StatusOr<NodeFile> TakePlannedPlace(const v1::StatusResponse& cluster, const NodeOptions& options,
                                          NodeFile file) {
  file.cluster = cluster.cluster();
  if (!file.metadata_members.empty()) file.metadata_folder = NodeFile::kMetadataFolder;
  file.shard_folder = file.shard;
  if (cluster.feature_level() < kNodesLevel) return file;
  file.SetAddress(file.address);
  file.member = file.shard.empty() && file.metadata_members.empty();  // it has no group to enter
  return RegisterNewNode(options, std::move(file));
}

// `contact` has sent the status.
absl::StatusOr<NodeFile> PlaceIn(v1::StatusResponse cluster, const std::string& contact, const NodeOptions& options,
                                 const std::string& address) {
  absl::Status told;
  for (MonotonicTime end = Clock::System()->Now() + kJoinTime;;) {
    absl::StatusOr<NodeFile> file =
        PlanJoin(cluster, {.address = address, .shard = options.shard, .replaces = options.replaces});
    const bool has_plan = file.ok();
    if (has_plan) file = TakePlannedPlace(cluster, options, *std::move(file));
    if (file.ok()) return file;
    const bool may_pass = has_plan ? absl::IsAborted(file.status()) : absl::IsUnavailable(file.status());
    if (may_pass && std::exchange(told, file.status()) != file.status()) {
      LogInfo("node", "waits for its cluster", {{"why", MessageOf(told)}});
      end = Clock::System()->Now() + kJoinTime;  // each obstacle gets that time
    }
    if (!may_pass || Clock::System()->Now() > end || StopSignal::Arrived()) {
      if (has_plan) return absl::AbortedError(Annotate(file.status(), "cannot join the cluster").message());
      return may_pass ? FailedPrecondition(MessageOf(file.status())) : file.status();
    }
    // The node that had this place may fall silent, or report a new address.
    std::this_thread::sleep_for(kBetweenLooksAtPeers);
    if (auto newer = StatusFrom(contact, options, kTimeForStatus); newer.ok()) cluster = *std::move(newer);
  }
}

// For an empty node without --join.
absl::StatusOr<NodeFile> ReturnOrFound(const NodeOptions& options, const std::string& address) {
  if (!options.replaces.empty()) return InvalidArgument("--replace needs --join HOST:PORT, any node of the cluster");
  NodeFile first = FirstNode(options, address, NewUniqueId());
  if (options.on_one_machine) return first;
  TERRANE_ASSIGN_OR_RETURN(const std::optional<ForeignCall> call, AwaitForeignCall(options, first.cluster));
  if (!call && !options.may_found.ok()) return options.may_found;
  if (!call) return first;
  const std::string lost = StrCat(options.directory.native(), " is empty, but cluster ", call->cluster, " knows ",
                                  address, " as its node ", call->to);
  if (call->address.empty()) return FailedPrecondition(lost, ". To copy its data again, add --join with another node");
  LogWarn("node", "has lost its directory; returns to its cluster", {{"cluster", call->cluster}, {"node", call->to}});
  const absl::StatusOr<v1::StatusResponse> cluster = StatusFrom(call->address, options, kJoinTime);
  if (!cluster.ok()) {
    return Aborted(lost, ". The node cannot return while that cluster has no majority (", MessageOf(cluster.status()),
                   "). See terrane metadata recover. To begin a new cluster, stop the other nodes first");
  }
  return PlaceIn(*cluster, call->address, options, address);
}

// The one cluster that the listed peers belong to. An error says what the node waits for.
absl::StatusOr<v1::StatusResponse> ClusterOf(const std::vector<ListedPeer>& peers, const NodeOptions& options) {
  absl::StatusOr<v1::StatusResponse> found = Unavailable("no node of --join answers for a cluster");
  for (const ListedPeer& peer : peers) {
    if (peer.state != ListedPeer::State::kInCluster) continue;
    absl::StatusOr<v1::StatusResponse> status = StatusFrom(peer.address, options, kTimeForStatus);
    if (found.ok() && status.ok() && found->cluster() != status->cluster())
      return Unavailable("the nodes of --join belong to two clusters, ", found->cluster(), " and ", status->cluster());
    if (!found.ok()) found = std::move(status);
  }
  if (found.ok() && (found->shards().empty() || (found->feature_level() >= kNodesLevel && found->nodes().empty())))
    return Unavailable("the cluster is starting");
  return found;
}

// Without the node planner, nodes that plan at the same time would choose the same places.
bool IsNextToJoin(const std::vector<ListedPeer>& peers) {
  const auto next =
      std::ranges::find_if(peers, [](const ListedPeer& peer) { return peer.state != ListedPeer::State::kInCluster; });
  return next == peers.end() || next->state == ListedPeer::State::kSelf;
}

// For an empty node with a list of peers.
absl::StatusOr<NodeFile> JoinOrAwaitInit(const NodeOptions& options, const std::string& address) {
  TERRANE_ASSIGN_OR_RETURN(const auto founding,
                           Founding::Open({options.directory, options.join, options.tls, options.may_found}));
  TERRANE_ASSIGN_OR_RETURN(
      const auto server, ListenOnlyFor(founding->service(), options,
                                       "the node is empty and waits for its peers; terrane init founds a new cluster"));
  std::string told;
  MonotonicTime without_cluster = Clock::System()->Now();
  for (; !StopSignal::Arrived(); std::this_thread::sleep_for(kBetweenLooksAtPeers)) {
    if (founding->founds()) return FirstNode(options, address, founding->promised());
    const std::vector<ListedPeer> peers = founding->AskPeers();
    const absl::StatusOr<v1::StatusResponse> cluster = ClusterOf(peers, options);
    const MonotonicTime now = Clock::System()->Now();
    if (cluster.ok() && !cluster->automatic_nodes() && !founding->promised().empty() && !IsNextToJoin(peers) &&
        now < without_cluster + kJoinTime)
      continue;
    if (cluster.ok() && founding->Choose(cluster->cluster()))
      return PlaceIn(*cluster, absl::StrJoin(options.join, ","), options, address);
    if (!cluster.ok()) without_cluster = now;
    const std::string why =
        cluster.ok() ? StrCat("it has promised to join cluster ", founding->promised(), ", not ", cluster->cluster())
                     : std::string(MessageOf(cluster.status()));
    if (why != told) LogInfo("node", "waits for a cluster", {{"why", why}});
    if (std::exchange(told, why).empty() && options.on_waiting) {
      options.on_waiting(StrCat("the node at ", address, " waits: ", why,
                                "\n  to found a new one, start all nodes and run: terrane init --proxy ", address,
                                "\n  to join one whose listed nodes have retired, name a running one in --join"
                                "\n"));
    }
  }
  return absl::CancelledError("stopped while it waited for a cluster");
}

absl::Status HasOwnCluster(const NodeOptions& options) {
  return FailedPrecondition("--join: ", options.directory.native(),
                            " contains a cluster of its own. Start with an empty directory to join another one");
}

// A founder may name other nodes if it has founded their cluster, or if some have joined it.
absl::Status CheckFounder(const NodeOptions& options, const NodeFile& file) {
  if (options.join.empty()) return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(const std::string promised, PromisedCluster(options.directory));
  return HasHadOtherNodes(options.directory) || (options.has_peer_list() && promised == file.cluster)
             ? absl::OkStatus()
             : HasOwnCluster(options);
}

absl::StatusOr<NodeFile> Continue(const NodeOptions& options, const std::string& address, NodeFile file) {
  if (file.IsFounder()) TERRANE_RETURN_IF_ERROR(CheckFounder(options, file));
  TERRANE_RETURN_IF_ERROR(RemoveFrom(options.directory, file.DiscardedFolders()));
  file.discarded.clear();
  if (std::exchange(file.claim, NodeFile::Claim::kNone) == NodeFile::Claim::kNone) return file;
  if (address != file.address) return file;
  return FailedPrecondition(
      "a cluster has a member at ", address, ", but ", options.directory.native(),
      " contains another cluster, which has acknowledged writes. To save them, move the directory ",
      "away, start it at another address, and use terrane export. With an empty directory, ",
      "the node returns to its cluster. If that cluster is gone for good, remove the line with \"claim\" from ",
      (options.directory / NodeFile::kName).native());
}

}  // namespace

bool HasHadOtherNodes(const std::filesystem::path& directory) {
  return KnownEndpoints({}, directory / "metadata-nodes").All().size() > 1;
}

absl::Status RemoveFrom(const std::filesystem::path& directory, const std::vector<std::string>& names) {
  for (const std::string& name : names) {
    std::error_code error;
    if (!name.empty()) std::filesystem::remove_all(directory / name, error);
    if (error) return Internal("cannot remove ", (directory / name).native(), ": ", error.message());
  }
  return absl::OkStatus();
}

client::Options Access(const std::string& endpoints, const rpc::TlsFiles& tls) {
  client::Options options;
  options.proxies = {endpoints};
  options.deadline = kJoinTime;
  options.is_node = true;
  if (!tls.encrypts_calls()) return options;
  options.tls_ca_file = tls.ca;
  options.tls_certificate_file = tls.certificate;
  options.tls_key_file = tls.key;
  return options;
}

absl::StatusOr<NodeFile> AskCluster(const std::string& contact, const NodeOptions& options,
                                    const std::string& address) {
  const absl::StatusOr<v1::StatusResponse> cluster = StatusFrom(contact, options, kJoinTime);
  if (!cluster.ok()) return absl::AbortedError(Annotate(cluster.status(), "--join").message());
  return PlaceIn(*cluster, contact, options, address);
}

absl::StatusOr<NodeFile> Identify(const NodeOptions& options, const std::string& address) {
  absl::StatusOr<NodeFile> known = NodeFile::Load(options.directory);
  if (known.ok() && known->claim != NodeFile::Claim::kUnused) return Continue(options, address, *std::move(known));
  if (known.ok()) {
    TERRANE_RETURN_IF_ERROR(RemoveFrom(options.directory, {known->metadata_folder, known->shard_folder,
                                                           "metadata-nodes", "promise", NodeFile::kName}));
    NodeOptions returning = options;  // the settings were not checked for a new cluster
    returning.may_found = FailedPrecondition("a cluster has called this node as its member, and is silent now. ",
                                             "Start the node again when that cluster runs");
    return Identify(returning, address);
  }
  if (!absl::IsNotFound(known.status())) return known;
  TERRANE_ASSIGN_OR_RETURN(std::optional<NodeFile> local, AdoptLocalCluster(options.directory));
  if (local) {
    if (!options.join.empty()) return HasOwnCluster(options);
    local->address = address;
    local->member = true;
    return *std::move(local);
  }
  if (options.has_peer_list()) return JoinOrAwaitInit(options, address);
  return options.join.empty() ? ReturnOrFound(options, address) : AskCluster(options.join.front(), options, address);
}

}  // namespace terrane::node
