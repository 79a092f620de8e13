#include "shard/server/outage_guard.h"

#include <future>
#include <utility>

#include "common/runtime/files_at_rest.h"
#include "common/runtime/logging.h"
#include "shard/window_leases.h"
#include "terrane/v1/disasters.stubs.h"

namespace terrane::shard {
namespace {

constexpr std::chrono::seconds kBetweenCopies(1);
constexpr std::chrono::seconds kTimeForACopy(10);
constexpr std::chrono::milliseconds kBetweenLooksAtLeases(250);
constexpr std::chrono::seconds kTimeForALease(1);

}  // namespace

OutageGuard::OutageGuard(const Core* core, const ClusterName* cluster, const KnownEndpoints* metadata,
                         rpc::ChannelPool* pool, KeptMetadata* kept)
    : core_(*core),
      cluster_(*cluster),
      endpoints_(*metadata),
      pool_(pool),
      kept_(*kept),
      metadata_(pool, metadata->All()),
      copies_(
          kBetweenCopies, [this] { FetchCopy(); }, Periodic::First::kAfterPause),
      leases_(kBetweenLooksAtLeases, [this] { AskOldShards(); }) {}

OutageGuard::~OutageGuard() {
  metadata_.Cancel();
  const MutexLock lock(mutex_);
  stops_ = true;
  for (const auto& [shard, client] : old_shards_) client->Cancel();
}

void OutageGuard::FetchCopy() {
  if (!core_.proposer->Knows(kVersion03Level) || FilesAreAtRest()) return;
  v1::GetMetadataCopyRequest request;
  request.set_cluster(std::string(cluster_.Get()));
  request.set_known_revision(kept_.revision());
  v1::MetadataCopy answer;
  metadata_.tracker().SetEndpoints(endpoints_.All());
  const auto ask = [&](const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context) {
    return v1::MetadataCopies::NewStub(channel)->Get(context, request, &answer);
  };
  // The heartbeats report a service that does not answer.
  if (!metadata_.Call(Clock::System()->Now() + kBetweenCopies + kTimeForACopy, ask, kTimeForACopy / 2).ok()) return;
  if (FilesAreAtRest()) return;
  const absl::Status stored = kept_.Take(answer);
  if (!std::exchange(has_complained_, !stored.ok()) && !stored.ok())
    LogWarn("shard", "cannot store its copy of the metadata", {{"status", stored}});
}

rpc::LeaderClient* OutageGuard::ClientOf(const std::string& shard) {
  const MutexLock lock(mutex_);
  if (stops_) return nullptr;
  std::unique_ptr<rpc::LeaderClient>& client = old_shards_[shard];
  if (client == nullptr)
    client = std::make_unique<rpc::LeaderClient>(pool_, std::vector<std::string>(), "shard " + shard, shard);
  client->tracker().SetEndpoints(kept_.EndpointsOf(shard));
  return client.get();
}

void OutageGuard::AskOldShards() {
  const MonotonicTime asked = core_.clock->Now();
  const MonotonicTime soon = asked + kWindowLease / 2;
  if (core_.leases->AllHoldAt(soon) || !core_.proposer->ServingTerm().ok()) return;
  std::map<std::string, v1::RenewLeasesRequest> requests;
  const std::shared_ptr<const Ownership> ownership = core_.applier->View();
  for (const OwnedChunk* const chunk : ownership->All()) {
    const bool may_serve = chunk->state != ChunkState::kImporting && chunk->state != ChunkState::kReleased;
    if (!may_serve || chunk->old_shard.empty() || core_.leases->HoldsAt(chunk->old_shard, soon)) continue;
    v1::RenewLeasesRequest::Lease& lease = *requests[chunk->old_shard].add_leases();
    lease.set_copy_id(chunk->copy.value());
    lease.set_key(chunk->range.min);
    lease.set_move(chunk->leased_by.value());
  }
  std::vector<std::future<void>> calls;
  calls.reserve(requests.size());
  for (const auto& [shard, request] : requests) {
    calls.push_back(std::async(std::launch::async, [this, asked, &shard, &request] {
      const auto ask = [&request](const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context) {
        v1::RenewLeasesResponse renewed;
        return v1::ShardLeases::NewStub(channel)->Renew(context, request, &renewed);
      };
      rpc::LeaderClient* const client = ClientOf(shard);
      if (client != nullptr && client->Call(Clock::System()->Now() + kTimeForALease, ask, kTimeForALease).ok())
        core_.leases->Renew(shard, asked);
    }));
  }
}

}  // namespace terrane::shard
