#include "server/mongod/replica_set.h"

#include <unistd.h>

#include <algorithm>
#include <set>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "common/base/endpoint.h"
#include "common/runtime/logging.h"
#include "net/frames/sockets.h"
#include "proxy/mongo/protocol/errors.h"
#include "server/advertise.h"
#include "server/mongod/json_log.h"
#include "server/start_again.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::server::mongod {
namespace {

constexpr std::string_view kOnlyAsk = "ask";
constexpr std::string_view kJoinNow = "join";

bool IsOnThisMachine(const std::string& address) {
  const absl::StatusOr<frames::OpenPort> port = frames::Listen(address.substr(0, address.rfind(':')) + ":0");
  if (!port.ok()) return false;
  for (const int fd : port->sockets) close(fd);
  return true;
}

// An empty `shard` means the metadata service.
int64_t VotersOf(const v1::StatusResponse& cluster, const std::string& shard) {
  const auto votes = [&shard](const v1::NodeInfo::Role& role) { return role.shard() == shard && !role.learner(); };
  return std::ranges::count_if(cluster.nodes(),
                               [&votes](const v1::NodeInfo& node) { return std::ranges::any_of(node.roles(), votes); });
}

}  // namespace

ReplicaSet::ReplicaSet(const Settings* settings, Membership membership, node::Node* node, mongo::Shared* gateway)
    : settings_(*settings),
      node_(*node),
      gateway_(*gateway),
      port_(StrCat(settings->port)),
      socket_(port_),
      membership_(std::move(membership)),
      initiated_(!membership_.set.empty()) {}

void ReplicaSet::Start() {
  AwaitMembers({}, std::chrono::seconds(1)).IgnoreError();  // the other members may start later
  thread_ = std::thread([this] {
    for (MonotonicTime invites_at{0}; !stops_;) {
      LogIfPrimary();
      if (const MonotonicTime now = Clock::System()->Now(); was_primary_ && now >= invites_at) {
        InviteAbsentMembers();
        invites_at = now + std::chrono::seconds(1);
      }
      socket_.Serve(std::chrono::milliseconds(100), [this](const std::string& text) { return AnswerInvitation(text); });
      if (starts_again_) StartAgain();
    }
  });
}

void ReplicaSet::Stop() {
  stops_ = true;
  gateway_.topology.NoteChange();
  if (thread_.joinable()) thread_.join();
}

absl::Status ReplicaSet::Initiate(const std::vector<mongo::SetMember>& members) {
  const MutexLock lock(mutex_);
  if (initiated_ || starts_again_) return mongo::Error(mongo::Code::kAlreadyInitialized, "already initialized");
  TERRANE_ASSIGN_OR_RETURN(const std::string own, FindOwnHost(members));
  if (!own.empty()) {
    gateway_.topology.Advertise(own);
    TERRANE_RETURN_IF_ERROR(AwaitMembers({mongo::SetMember{own}}, std::chrono::seconds(60)));
  }
  const std::string hosts =
      absl::StrJoin(members, ",", [](std::string* out, const mongo::SetMember& member) { *out += member.host; });
  for (const mongo::SetMember& member : members) {
    if (member.host == own) continue;
    TERRANE_RETURN_IF_ERROR(Invite(member.host, kJoinNow, hosts));
    TERRANE_RETURN_IF_ERROR(AwaitMembers({member}, std::chrono::seconds(60)));
  }
  TERRANE_RETURN_IF_ERROR(AwaitVoters(static_cast<int>(members.size())));
  // Last, so that the command can be repeated after a failure.
  membership_ = {.set = settings_.gateway.replica_set, .host = own, .members = hosts};
  TERRANE_RETURN_IF_ERROR(membership_.Save(settings_.node.directory));
  initiated_ = true;
  gateway_.topology.NoteChange();
  LogIfPrimary();
  return absl::OkStatus();
}

absl::StatusOr<std::string> ReplicaSet::FindOwnHost(const std::vector<mongo::SetMember>& members) const {
  constexpr mongo::Code kInvalid = mongo::Code::kInvalidReplicaSetConfig;
  for (const mongo::SetMember& member : members) {
    if (ListensEverywhere(member.host))
      return mongo::Error(kInvalid, "drivers cannot connect to the host ", member.host);
  }
  // A single host may be one that only the drivers can resolve.
  if (members.size() <= 1) return members.empty() ? std::string() : members.front().host;
  std::set<std::string> ports;
  for (const mongo::SetMember& member : members) {
    if (ports.insert(PortOf(member.host)).second && IsOnThisMachine(member.host)) continue;
    return mongo::Error(kInvalid, "member ", member.host,
                        " must be on this machine, with a port of its own. Across machines or containers, run terrane "
                        "serve --join with --mongo-replica-set");
  }
  const auto own =
      std::ranges::find_if(members, [this](const mongo::SetMember& member) { return PortOf(member.host) == port_; });
  if (own == members.end()) return mongo::Error(kInvalid, "no member has the port of this server, ", port_);
  for (const mongo::SetMember& member : members) {
    if (member.priority > own->priority)
      return mongo::Error(kInvalid, member.host, " has a higher priority; send replSetInitiate to that member");
    if (member.host != own->host) TERRANE_RETURN_IF_ERROR(Invite(member.host, kOnlyAsk));
  }
  return own->host;
}

absl::Status ReplicaSet::Invite(const std::string& host, std::string_view step, std::string_view members,
                                std::string_view replaces) const {
  const absl::Status answer = TellNeighbour(
      PortOf(host), StrCat(step, "\n", Terms(), "\n", host, "\n", node_.address(), "\n", members, "\n", replaces));
  return mongo::WithCode(Annotate(answer, "member " + host), mongo::Code::kNodeNotFound);
}

void ReplicaSet::InviteAbsentMembers() {
  if (!mutex_.try_lock()) return;
  const MutexLock lock(mutex_, std::adopt_lock);
  const v1::ReplicaSetView view = gateway_.topology.Get().set;
  std::vector<std::string> absent = absl::StrSplit(membership_.members, ',', absl::SkipEmpty());
  std::erase_if(absent, [&view](const std::string& host) { return std::ranges::count(view.hosts(), host) > 0; });
  // With several, it is not known which node a host has been.
  if (absent.size() != 1 || !Invite(absent[0], kOnlyAsk).ok()) return;
  v1::StatusResponse cluster;
  const frames::Call call(Clock::System()->Now() + std::chrono::seconds(2));
  if (!gateway_.proxy.admin->Run(call, "", v1::StatusRequest(), &cluster).ok()) return;
  const auto silent = std::ranges::find(cluster.nodes(), false, &v1::NodeInfo::answers);
  if (std::ranges::count(cluster.nodes(), false, &v1::NodeInfo::answers) != 1) return;
  const absl::Status invited = Invite(absent[0], kJoinNow, membership_.members, StrCat(silent->number()));
  LogInfo("repl", "invites a member that has lost its data", {{"host", absent[0]}, {"status", invited}});
}

absl::Status ReplicaSet::AnswerInvitation(const std::string& text) {
  const std::vector<std::string> lines = absl::StrSplit(text, '\n');
  if (lines.size() != 6 || lines[1] != Terms()) return FailedPrecondition("it runs with other options: ", Terms());
  const Membership asked{.set = settings_.gateway.replica_set,
                         .host = lines[2],
                         .founder = lines[3],
                         .members = lines[4],
                         .replaces = lines[5]};
  if (!mutex_.try_lock()) return FailedPrecondition("it has got replSetInitiate too");
  const MutexLock lock(mutex_, std::adopt_lock);
  if (membership_.founder == asked.founder && membership_.host == asked.host) return absl::OkStatus();
  if (initiated_ || gateway_.topology.Get().set.hosts_size() > 1)
    return FailedPrecondition("it is already initialized");
  v1::ListCollectionsResponse stored;
  TERRANE_RETURN_IF_ERROR(
      gateway_.proxy.admin->Run(frames::Call(std::nullopt), "", v1::ListCollectionsRequest(), &stored));
  if (!stored.collections().empty()) return FailedPrecondition("it has data already");
  if (lines[0] != kJoinNow) return absl::OkStatus();
  starts_again_ = true;
  TERRANE_RETURN_IF_ERROR(node_.AbandonCluster());
  return asked.Save(settings_.node.directory);
}

absl::Status ReplicaSet::AwaitMembers(const std::vector<mongo::SetMember>& members, std::chrono::seconds limit) const {
  const auto has_ended = [&](const mongo::Topology::State& state) {
    const auto is_seen = [&state](const mongo::SetMember& member) {
      return std::count(state.set.hosts().begin(), state.set.hosts().end(), member.host) > 0;
    };
    return stops_ || (!state.set.primary().empty() && std::ranges::all_of(members, is_seen));
  };
  if (gateway_.topology.BlockUntil(limit, has_ended) && !stops_) return absl::OkStatus();
  return mongo::Error(mongo::Code::kNodeNotFound, "a member has not joined the set; see its log");
}

absl::Status ReplicaSet::AwaitVoters(int members) const {
  if (members < 3) return absl::OkStatus();
  const MonotonicTime end = Clock::System()->Now() + std::chrono::seconds(60);
  while (!stops_ && Clock::System()->Now() < end) {
    v1::StatusResponse cluster;
    if (gateway_.proxy.admin->Run(frames::Call(end), "", v1::StatusRequest(), &cluster).ok() &&
        !cluster.shards().empty() && VotersOf(cluster, "") >= 3 && VotersOf(cluster, cluster.shards(0).name()) >= 3)
      return absl::OkStatus();
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
  return mongo::Error(mongo::Code::kNodeNotFound, "a member has not caught up with the set; see its log");
}

std::string ReplicaSet::Terms() const {
  return StrCat("--replSet ", settings_.gateway.replica_set,
                settings_.node.proxy.login_mode == access::LoginMode::kRequired ? " --auth" : " --noauth",
                settings_.gateway.tls.empty() ? "" : " --tlsMode requireTLS");
}

void ReplicaSet::LogIfPrimary() {
  if (!initiated_) return;
  const v1::ReplicaSetView view = gateway_.topology.Get().set;
  const bool is_primary = view.primary() == view.me();
  if (was_primary_.exchange(is_primary) != is_primary)
    LogInfo("repl", is_primary ? kPrimaryMessage : "Transition to SECONDARY from PRIMARY");
}

}  // namespace terrane::server::mongod
