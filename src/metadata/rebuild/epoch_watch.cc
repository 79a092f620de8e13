#include "metadata/rebuild/epoch_watch.h"

#include <future>
#include <utility>
#include <vector>

#include "metadata/node.h"
#include "metadata/rebuild/greetings.h"
#include "metadata/state/node_records.h"
#include "terrane/v1/node_links.stubs.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::seconds kBetweenQuestionsForEpochs(1);
constexpr std::chrono::milliseconds kTimeForAnEpoch(500);

}  // namespace

EpochWatch::EpochWatch(Node* node, rpc::ChannelPool* pool) : node_(*node), pool_(pool) {
  node_.epoch_guard().BeginAsking();
}

void EpochWatch::Start() {
  loop_.Start([this] {
    for (std::chrono::seconds pause(0); loop_.Pause(pause); pause = kBetweenQuestionsForEpochs) Round();
  });
}

void EpochWatch::Stop() {
  loop_.Stop();
  node_.epoch_guard().EndAsking();
}

void EpochWatch::Round() {
  node_.epoch_guard().CheckEpoch(noted_).IgnoreError();
  // A cut writes the snapshot. So the next start knows the epoch before a member of the old group calls.
  if (const uint32_t own = node_.Read([](const State& state) { return state.epoch(); });
      std::exchange(in_snapshot_, own) != own)
    node_.log().CutLog([](const absl::Status&) {});
  // Only then the state has all shards and its last epoch. A leader pokes this thread before it serves.
  const bool leads = node_.log().Leader().is_leader;
  const bool is_current = leads && node_.Barrier(node_.clock()->Now() + kTimeForAnEpoch).ok();
  if (leads && !is_current) {
    loop_.Sleep(std::chrono::milliseconds(5));
    return Poke();
  }
  if (!is_current) return;
  v1::GreetReplicaRequest request;
  std::set<std::string> endpoints;
  node_.Read([&](const State& state) {
    request.set_cluster(state.cluster());
    request.set_epoch(state.epoch());
    if (state.feature_level() < kVersion03Level) return;
    for (const auto& [name, shard] : state.shards()) {
      const bool is_silent = node_.clock()->Now() - node_.registry().SilentSince(name) >= kShardSilence;
      if (!asked_.insert(name).second && !is_silent) continue;
      for (const v1::ShardReplica& replica : shard.replicas()) endpoints.insert(replica.endpoint());
    }
  });
  if (request.epoch() > 0) {
    for (replication::MemberStatus& member : node_.Members()) request.add_metadata(std::move(member.address));
  }
  for (const auto& [endpoint, greeting] : GreetReplicas(pool_, endpoints, request, kTimeForAnEpoch))
    node_.epoch_guard().CheckEpoch(greeting.epoch()).IgnoreError();
  node_.epoch_guard().EndAsking();
  if (request.epoch() > 0) CallSilentNodes();
}

void EpochWatch::CallSilentNodes() {
  v1::AddressList list;
  std::vector<std::string> silent;
  const std::vector<replication::MemberStatus> members = node_.Members();
  node_.Read([&](const State& state) {
    list.set_cluster(state.cluster());
    for (const replication::MemberStatus& member : members) {
      const v1::NodeRecord* const record = NodeOf(state, "", member.replica.value(), member.address);
      v1::MemberAddress& address = *list.add_members();
      address.set_replica_id(member.replica.value());
      address.set_address(member.address);
      address.set_version(record != nullptr ? record->address_version() : 0);
    }
    for (const auto& [number, record] : state.nodes()) {
      node_planner::Node heard;
      node_.node_registry().Describe(record.id(), &heard);
      if (record.stage() != v1::NodeRecord::RETIRED && !heard.answers) silent.push_back(record.address());
    }
  });
  std::vector<std::future<void>> calls;
  calls.reserve(silent.size());
  for (const std::string& address : silent) {
    calls.push_back(std::async(std::launch::async, [this, &list, &address] {
      grpc::ClientContext context;
      context.set_deadline(std::chrono::system_clock::now() + kTimeForAnEpoch);
      v1::AddressList ignored;
      v1::NodeAddresses::NewStub(pool_->Get(address))->Exchange(&context, list, &ignored);
    }));
  }
}

}  // namespace terrane::metadata
