#include "net/rpc/peer_gate.h"

#include <array>
#include <utility>

#include "common/base/status.h"
#include "net/rpc/status.h"

namespace terrane::rpc {
namespace {

using frames::Holder;

constexpr std::string_view kOtherCluster = "a node of another cluster has this address";

constexpr unsigned BitOf(Holder holder) {
  return 1U << static_cast<unsigned>(holder);
}
constexpr unsigned kProxies = BitOf(Holder::kProxy);
constexpr unsigned kShards = BitOf(Holder::kShard);
constexpr unsigned kMetadataNodes = BitOf(Holder::kMetadata);

// The first fitting entry counts. A node has all roles, so it may call all of these.
constexpr auto kInternalMethods = std::to_array<std::pair<std::string_view, unsigned>>({
    {"ShardDocuments/", kProxies},
    {"ShardBackup/", kProxies},
    {"ShardBackupJobs/", kProxies},
    {"ShardChanges/", kProxies},
    {"ChangeSources/", kProxies},
    {"WorkloadReports/", kProxies},
    {"ShardMove/StoreRekeyed", kShards},
    {"ShardMove/", kMetadataNodes},
    {"ShardAdmin/Rejoin", kMetadataNodes},
    {"ShardAdmin/", kMetadataNodes | kShards},
    {"ShardEpochs/", kMetadataNodes},
    {"ShardLeases/", kShards},
    {"MetadataCopies/Get", kShards},
    {"MetadataCopies/", kProxies},
    {"ShardExport/", kShards},
    {"ShardFiles/", kShards},
    {"ShardTransactions/AskOutcome", kShards | kMetadataNodes},
    {"ShardTransactions/", kShards},
    {"ProcessReports/", kProxies},
    {"RaftTransport/Describe", kProxies | kMetadataNodes},
    {"RaftTransport/ContinueAlone", kProxies},
    {"RaftTransport/", kMetadataNodes | kShards},
    {"Founding/Greet", kMetadataNodes},
    {"Founding/Promise", kMetadataNodes},
    {"NodeHeartbeats/", kMetadataNodes},
    {"NodeAddresses/", kMetadataNodes},
    {"Metadata/GetMigration", kMetadataNodes | kShards},
    {"Metadata/RegisterShard", kShards},
    {"Metadata/FindShard", kShards},
    {"Metadata/ShardHeartbeat", kShards},
    {"Metadata/CompareClocks", kProxies | kMetadataNodes | kShards},
    {"Metadata/", kProxies},
});

// The kinds of processes that may call an internal method of a process with this certificate. 0: the method is public.
unsigned CallersOf(std::string_view method, Holder own) {
  constexpr std::string_view kPackage = "/terrane.v1.";
  if (method == frames::kFrameOfApplication || !method.starts_with(kPackage)) return 0;
  method.remove_prefix(kPackage.size());
  for (const auto& [prefix, callers] : kInternalMethods) {
    if (!method.starts_with(prefix)) continue;
    // The replicas of a group are all of one kind.
    const bool of_group = prefix == "RaftTransport/" && (BitOf(own) & callers) != 0;
    return of_group ? BitOf(own) : callers;
  }
  return 0;
}

}  // namespace

absl::Status OtherCluster() {
  return NoConnection(kOtherCluster);
}

bool IsOtherCluster(const absl::Status& status) {
  return absl::IsUnavailable(status) && MessageOf(status).find(kOtherCluster) != std::string_view::npos;
}

bool IsInternalMethod(std::string_view method) {
  return CallersOf(method, Holder::kNode) != 0;
}

bool PeerGate::IsOneOf(const frames::Origin& origin, unsigned callers) const {
  if (!origin.certificate) return admits_without_certificate_ || (own_ == Holder::kUnnamed && bindings_.admits_any());
  if (origin.certificate->holder == Holder::kUnnamed) return bindings_.Admits(*origin.certificate);
  return (BitOf(origin.certificate->holder) & (callers | BitOf(Holder::kNode))) != 0;
}

frames::Arrival PeerGate::Judged(frames::Arrival arrival) const {
  arrival.internal = !serves_applications_ || CallersOf(arrival.method, own_) != 0;
  arrival.may_be_peer = IsOneOf(*arrival.origin, kProxies);
  return arrival;
}

bool PeerGate::Ready(const frames::Arrival& arrival) const {
  return next_ == nullptr || next_->Ready(Judged(arrival));
}

absl::Status PeerGate::Enter(const frames::Arrival& arrival, frames::Call* call) {
  const unsigned callers = CallersOf(arrival.method, own_);
  const frames::Origin& origin = *arrival.origin;
  const bool internal = callers != 0 || !serves_applications_;
  const bool lacks_kind = origin.certificate && origin.certificate->holder == Holder::kUnnamed;
  if (lacks_kind && (internal || origin.claim != frames::Origin::Claim::kClient) &&
      !bindings_.Admits(*origin.certificate)) {
    return MakeStatus(absl::StatusCode::kPermissionDenied, "the certificate of ", origin.certificate->subject,
                      " is not that of a process of this cluster. It needs a kind, such as OU=terrane-node, or the ",
                      "other processes must name it in --tls-peers");
  }
  if (internal && !IsOneOf(origin, callers != 0 ? callers : kProxies)) {
    return MakeStatus(
        absl::StatusCode::kPermissionDenied, arrival.method,
        " is for certain processes of the cluster, and the caller has ",
        origin.certificate ? StrCat("the certificate of a ", NameOf(origin.certificate->holder)) : "no certificate",
        "; applications and the terrane command talk to a proxy");
  }
  if (const std::string_view cluster = cluster_ && !origin.cluster.empty() ? cluster_() : "";
      !cluster.empty() && origin.cluster != cluster)
    return OtherCluster();
  if (const std::string shard = shard_ && !origin.shard.empty() ? shard_() : "";
      !shard.empty() && origin.shard != shard)
    return NoConnection(StrCat("a replica of shard ", shard, " has this address"));
  if (internal && origin.certificate) bindings_.NoteCall(*origin.certificate, Clock::System()->Now());
  return next_ == nullptr ? absl::OkStatus() : next_->Enter(Judged(arrival), call);
}

}  // namespace terrane::rpc
