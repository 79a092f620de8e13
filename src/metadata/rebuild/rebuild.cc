#include "metadata/rebuild/rebuild.h"

#include <algorithm>
#include <future>
#include <thread>
#include <utility>

#include "absl/strings/str_join.h"
#include "common/base/endpoint.h"
#include "common/base/random.h"
#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "metadata/node.h"
#include "metadata/rebuild/greetings.h"
#include "metadata/rebuild/rebuild_plan.h"
#include "net/rpc/leader_client.h"
#include "net/rpc/reconnect.h"
#include "terrane/v1/disasters.stubs.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::seconds kTimeForAGreeting(2);
constexpr std::chrono::seconds kTimeToFindALeader(5);
constexpr std::chrono::seconds kTimeForAStepOfARebuild(30);

class Rebuilder {
 public:
  Rebuilder(rpc::ChannelPool* pool, HybridClock* hybrid, const std::string& cluster,
            const v1::RebuildMetadataRequest* request)
      : pool_(pool), hybrid_(*hybrid), request_(*request) {
    greeting_.set_cluster(cluster);
    facts_.dead.insert(request_.without().begin(), request_.without().end());
  }

  absl::StatusOr<RebuiltMetadata> Run() {
    TERRANE_RETURN_IF_ERROR(FindShards());
    TERRANE_RETURN_IF_ERROR(CheckDeadShards());
    // First without an epoch, so that a refusal leaves the old service as it is.
    TERRANE_RETURN_IF_ERROR(Survey(0));
    TERRANE_ASSIGN_OR_RETURN(RebuildPlan plan, Plan());
    if (!request_.dry_run()) {
      TERRANE_RETURN_IF_ERROR(Survey(facts_.epoch));
      TERRANE_ASSIGN_OR_RETURN(plan, Plan());
      TERRANE_RETURN_IF_ERROR(Settle(plan));
      LogWarn("metadata", "has rebuilt the metadata from the shards", {{"epoch", facts_.epoch}});
    }
    plan.report.set_copy_ms(copy_ms_);
    return RebuiltMetadata{std::move(plan.state), std::move(plan.report)};
  }

 private:
  // Each answer and each newer copy can name further replicas.
  absl::Status FindShards() {
    for (const std::string& endpoint : request_.endpoints())
      TERRANE_RETURN_IF_ERROR(Annotate(CheckEndpoint(endpoint), "endpoints"));
    std::set<std::string> asked;
    for (std::set<std::string> next(request_.endpoints().begin(), request_.endpoints().end()); !next.empty();) {
      asked.insert(next.begin(), next.end());
      for (const std::string& endpoint : next) rpc::Reconnected(pool_->Get(endpoint));
      greetings_.merge(GreetReplicas(pool_, next, greeting_, kTimeForAGreeting));
      FetchNewestCopy();
      next.clear();
      for (const auto& [name, endpoints] : EndpointsOfShards()) next.insert(endpoints.begin(), endpoints.end());
      for (const v1::NodeRecord& node : facts_.copy.nodes()) {
        if (node.stage() != v1::NodeRecord::RETIRED) next.insert(node.address());
      }
      std::erase_if(next, [&asked](const std::string& endpoint) { return asked.contains(endpoint); });
    }
    if (greetings_.empty()) {
      return FailedPrecondition("no shard of cluster ", greeting_.cluster(),
                                " answers. Name one with --shard HOST:PORT. A ",
                                "new terrane-meta needs the id of the old cluster as its --cluster");
    }
    if (facts_.copy.revision() == 0) {
      return FailedPrecondition("no replica has a copy of the metadata. They keep one from feature level ",
                                kVersion03Level, " on. Export the documents, or restore a backup");
    }
    facts_.epoch = EpochOf(facts_.copy.revision()) + 1;
    for (const auto& [endpoint, greeting] : greetings_) {
      facts_.epoch = std::max(facts_.epoch, greeting.epoch() + 1);
      facts_.answering.insert(endpoint);
    }
    shards_ = EndpointsOfShards();
    return absl::OkStatus();
  }

  void FetchNewestCopy() {
    std::multimap<uint64_t, std::string, std::greater<>> newest;
    for (const auto& [endpoint, greeting] : greetings_) newest.emplace(greeting.copy_revision(), endpoint);
    v1::GreetReplicaRequest request = greeting_;
    request.set_wants_copy(true);
    for (const auto& [revision, endpoint] : newest) {
      if (revision <= facts_.copy.revision()) return;
      for (auto& [same, greeting] : GreetReplicas(pool_, {endpoint}, request, kTimeForAStepOfARebuild)) {
        if (greeting.copy().state().revision() <= facts_.copy.revision()) continue;
        copy_ms_ = greeting.copy().wall_ms();
        facts_.copy = std::move(*greeting.mutable_copy()->mutable_state());
      }
    }
  }

  std::map<std::string, std::set<std::string>> EndpointsOfShards() const {
    std::map<std::string, std::set<std::string>> shards;
    const auto add = [&shards](const v1::Shard& shard) {
      for (const v1::ShardReplica& replica : shard.replicas()) shards[shard.name()].insert(replica.endpoint());
    };
    for (const v1::Shard& shard : facts_.copy.shards()) add(shard);
    for (const auto& [endpoint, greeting] : greetings_) {
      // Such a shard has never had a heartbeat answered, so it has no chunks. It registers again.
      if (greeting.feature_level() < kVersion03Level && !shards.contains(greeting.shard().name())) continue;
      add(greeting.shard());
      shards[greeting.shard().name()].insert(endpoint);
    }
    for (const v1::Shard& removed : facts_.copy.removed_shards()) shards.erase(removed.name());
    return shards;
  }

  // Calls the leaders of these shards at once, and returns their errors.
  using Ask = std::function<grpc::Status(const std::string& shard, v1::ShardEpochs::Stub&, grpc::ClientContext*)>;
  std::map<std::string, absl::Status> CallLeaders(bool of_dead, std::chrono::seconds limit, const Ask& ask) const {
    std::map<std::string, std::future<absl::Status>> calls;
    for (const auto& [shard, endpoints] : shards_) {
      if (facts_.dead.contains(shard) != of_dead) continue;
      calls[shard] = std::async(std::launch::async, [&, limit] {
        rpc::LeaderClient client(pool_, {endpoints.begin(), endpoints.end()}, "shard " + shard, shard);
        const auto attempt = [&](const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context) {
          return ask(shard, *v1::ShardEpochs::NewStub(channel), context);
        };
        return client.Call(Clock::System()->Now() + limit, attempt, limit / 3);
      });
    }
    std::map<std::string, absl::Status> errors;
    for (auto& [shard, call] : calls) {
      if (absl::Status status = call.get(); !status.ok()) errors[shard] = std::move(status);
    }
    return errors;
  }

  absl::Status CheckDeadShards() {
    const auto is_removed = [this](const std::string& name) {
      return std::ranges::contains(facts_.copy.removed_shards(), name, &v1::Shard::name);
    };
    std::erase_if(facts_.dead, is_removed);
    const auto errors = CallLeaders(true, kTimeForAGreeting, [](const std::string&, auto& stub, auto* context) {
      v1::ShardSurvey survey;
      return stub.Survey(context, v1::SurveyShardRequest(), &survey);
    });
    for (const std::string& shard : facts_.dead) {
      if (!shards_.contains(shard)) return NotFound("--without: no shard ", shard);
      if (!errors.contains(shard)) return FailedPrecondition("--without: shard ", shard, " answers, so it is not dead");
    }
    return absl::OkStatus();
  }

  absl::Status Survey(uint32_t epoch) {
    v1::SurveyShardRequest request;
    request.set_epoch(epoch);
    for (const auto& [shard, endpoints] : shards_) {
      if (!facts_.dead.contains(shard)) facts_.surveys[shard];
    }
    const auto errors = CallLeaders(false, epoch == 0 ? kTimeToFindALeader : kTimeForAStepOfARebuild,
                                    [&](const std::string& shard, auto& stub, auto* context) {
                                      return stub.Survey(context, request, &facts_.surveys.at(shard));
                                    });
    if (errors.empty()) return absl::OkStatus();
    std::set<std::string> without = facts_.dead;
    std::string which;
    for (const auto& [shard, error] : errors) {
      without.insert(shard);
      StrAppend(&which, which.empty() ? "" : ", ", shard);
    }
    return FailedPrecondition(
        "no leader answers for ", errors.size() == 1 ? "shard " : "the shards ", which, " (",
        MessageOf(errors.begin()->second),
        "), so the owners of chunks are in doubt. Start the replicas. If all of them are dead for ",
        "good, and their chunks shall wait for a restore: terrane metadata rebuild --without ",
        absl::StrJoin(without, ","));
  }

  absl::StatusOr<RebuildPlan> Plan() {
    facts_.now_ms = Clock::System()->Wall().count();
    facts_.hybrid_time = hybrid_.Next();
    RebuildPlan plan = PlanRebuild(facts_);
    TERRANE_RETURN_IF_ERROR(State::FromProto(plan.state).status());
    return plan;
  }

  absl::Status Settle(const RebuildPlan& plan) const {
    const auto errors =
        CallLeaders(false, kTimeForAStepOfARebuild, [&plan](const std::string& shard, auto& stub, auto* context) {
          v1::SettleShardRequest request;
          v1::SettleShardResponse response;
          *request.mutable_entry() = plan.settlements.at(shard);
          return stub.Settle(context, request, &response);
        });
    if (errors.empty()) return absl::OkStatus();
    return FailedPrecondition("shard ", errors.begin()->first, " has not ended its moves (",
                              MessageOf(errors.begin()->second), "). Repeat the command");
  }

  rpc::ChannelPool* const pool_;
  HybridClock& hybrid_;
  const v1::RebuildMetadataRequest& request_;
  v1::GreetReplicaRequest greeting_;
  std::map<std::string, v1::ReplicaGreeting> greetings_;  // by endpoint
  std::map<std::string, std::set<std::string>> shards_;   // their endpoints
  RebuildFacts facts_;
  int64_t copy_ms_ = 0;
};

}  // namespace

absl::StatusOr<RebuiltMetadata> RebuildFromShards(rpc::ChannelPool* pool, HybridClock* hybrid,
                                                  const std::string& cluster,
                                                  const v1::RebuildMetadataRequest& request) {
  return Rebuilder(pool, hybrid, cluster, &request).Run();
}

absl::Status InstallRebuiltState(Node& node, v1::MetadataState state) {
  constexpr std::chrono::milliseconds kBetweenLooksAtTheLead(10);
  const MonotonicTime deadline = node.clock()->Now() + kTimeForAStepOfARebuild;
  while (node.options().is_for_rebuild && !node.CheckLeader().ok() && node.clock()->Now() < deadline)
    std::this_thread::sleep_for(kBetweenLooksAtTheLead);
  v1::MetadataCommand command;
  command.set_request_id(NewUniqueBytes());
  *command.mutable_rebuild() = std::move(state);
  return node.Commit(std::move(command), deadline).status();
}

}  // namespace terrane::metadata
