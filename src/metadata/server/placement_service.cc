#include "metadata/server/placement_service.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "common/base/random.h"
#include "common/base/status.h"
#include "metadata/balancer/explanation.h"
#include "metadata/node.h"
#include "metadata/placement/plan_report.h"
#include "metadata/placement/shard_frontend.h"
#include "metadata/placement/spreading.h"
#include "metadata/placement/zone_condition.h"
#include "metadata/range_text.h"
#include "metadata/shard_reports.h"
#include "metadata/state/zone_checks.h"
#include "migration/batches.h"
#include "net/rpc/unary.h"
#include "terrane/v1/placement.stubs.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::seconds kTimeForPlacement(30);
constexpr int kMostImaginedShards = 1000;
constexpr size_t kMostBytesOfAZone = 60;

absl::Status CheckZoneName(const std::string& name) {
  const auto fits = [](unsigned char c) { return absl::ascii_isalnum(c) || c == '-' || c == '_' || c == '.'; };
  if (!name.empty() && name.size() <= kMostBytesOfAZone && std::ranges::all_of(name, fits)) return absl::OkStatus();
  return InvalidArgument("the name of a zone has 1 to ", kMostBytesOfAZone, " ASCII letters, digits, - _ or .");
}

class PlacementService final : public v1::Placement::CallbackService {
 public:
  using Context = grpc::CallbackServerContext;
  using Reactor = grpc::ServerUnaryReactor;
  PlacementService(Node* node, ChunkFrontend* chunks, Surveyor* surveyor, BalancerLoop* balancer, Executor* executor)
      : node_(*node), chunks_(*chunks), surveyor_(*surveyor), balancer_(*balancer), executor_(executor) {}

  Reactor* GetPlan(Context* context, const v1::GetPlanRequest* request, v1::PlacementPlan* response) override {
    return Serve(context, response, [=, this](MonotonicTime deadline) { return PlanNow(*request, deadline); });
  }
  Reactor* ExplainChunk(Context* context, const v1::ExplainChunkRequest* request,
                        v1::ExplainChunkResponse* response) override {
    return Serve(context, response, [=, this](MonotonicTime deadline) { return Explain(*request, deadline); });
  }
  Reactor* ListHistory(Context* context, const v1::ListHistoryRequest*, v1::ListHistoryResponse* response) override {
    return Serve(context, response, [this](MonotonicTime deadline) { return History(deadline); });
  }
  Reactor* MergeChunks(Context* context, const v1::MergeChunksRequest* request,
                       v1::MergeChunksResponse* response) override {
    return Serve(context, response, [=, this](MonotonicTime deadline) { return chunks_.Merge(*request, deadline); });
  }
  Reactor* PinChunk(Context* context, const v1::PinChunkRequest* request, v1::PinChunkResponse* response) override {
    return Serve(context, response, [=, this](MonotonicTime deadline) { return chunks_.Pin(*request, deadline); });
  }
  Reactor* SetZone(Context* context, const v1::SetZoneRequest* request, v1::SetZoneResponse* response) override {
    return Serve(context, response,
                 [=, this](MonotonicTime deadline) { return Poked(ChangeZone(*request, deadline)); });
  }
  Reactor* ConfigureBalancing(Context* context, const v1::ConfigureBalancingRequest* request,
                              v1::ConfigureBalancingResponse* response) override {
    return Serve(context, response,
                 [=, this](MonotonicTime deadline) { return Poked(SetBalancingOptions(node_, *request, deadline)); });
  }
  Reactor* SpreadCollection(Context* context, const v1::SpreadCollectionRequest* request,
                            v1::SpreadCollectionResponse* response) override {
    return Serve(context, response, [=, this](MonotonicTime deadline) {
      return SpreadByHand(node_, surveyor_.queries_of(), *request, deadline);
    });
  }
  Reactor* PlanArrival(Context* context, const v1::PlanArrivalRequest* request,
                       v1::PlanArrivalResponse* response) override {
    return Serve(context, response,
                 [=, this](MonotonicTime deadline) { return PlanArrivalNow(node_, surveyor_, *request, deadline); });
  }
  Reactor* TagShard(Context* context, const v1::TagShardRequest* request, v1::TagShardResponse* response) override {
    return Serve(context, response,
                 [=, this](MonotonicTime deadline) { return Poked(ChangeTags(*request, deadline)); });
  }
  Reactor* DrainShards(Context* context, const v1::DrainShardsRequest* request, v1::PlacementPlan* response) override {
    return Serve(context, response, [=, this](MonotonicTime deadline) {
      return Poked(metadata::DrainShards(node_, surveyor_, *request, deadline));
    });
  }
  Reactor* ConsolidateShards(Context* context, const v1::ConsolidateShardsRequest* request,
                             v1::PlacementPlan* response) override {
    return Serve(context, response, [=, this](MonotonicTime deadline) {
      return Poked(metadata::ConsolidateShards(node_, surveyor_, *request, deadline));
    });
  }
  Reactor* RemoveShard(Context* context, const v1::RemoveShardRequest* request,
                       v1::RemoveShardResponse* response) override {
    return Serve(context, response,
                 [=, this](MonotonicTime deadline) { return metadata::RemoveShard(node_, *request, deadline); });
  }

 private:
  template <typename Response, typename Work>
  Reactor* Serve(Context* context, Response* response, Work work) {
    return rpc::RunBlocking(context, executor_, [response, work](const rpc::Call& call) -> absl::Status {
      TERRANE_ASSIGN_OR_RETURN(*response, work(call.DeadlineOr(kTimeForPlacement)));
      return absl::OkStatus();
    });
  }
  template <typename Answer>
  Answer Poked(Answer answer) {
    balancer_.Poke();
    return answer;
  }

  absl::StatusOr<v1::PlacementPlan> PlanNow(const v1::GetPlanRequest& request, MonotonicTime deadline) {
    if (request.added_shards() < 0 || request.added_shards() > kMostImaginedShards)
      return InvalidArgument("added_shards must lie between 0 and ", kMostImaginedShards);
    TERRANE_ASSIGN_OR_RETURN(Survey survey, surveyor_.Take(deadline, request.added_shards()));
    if (!request.collection().empty()) TERRANE_RETURN_IF_ERROR(CollectionToPlace(node_, request.collection()).status());
    ImagineShards(request.added_shards(), &survey);
    return ReportPlan(survey, balancer::MakePlan(survey.snapshot, survey.policy), request.collection());
  }

  absl::StatusOr<v1::ExplainChunkResponse> Explain(const v1::ExplainChunkRequest& request, MonotonicTime deadline) {
    TERRANE_ASSIGN_OR_RETURN(const Survey survey, surveyor_.Take(deadline));
    v1::ExplainChunkResponse response;
    TERRANE_ASSIGN_OR_RETURN(*response.mutable_chunk(), chunks_.FindChunk(request.collection(), request.key()));
    const std::vector<balancer::Chunk>& chunks = survey.snapshot.chunks;
    const auto place = [&](const balancer::Chunk& chunk) {
      return std::pair<uint32_t, std::string_view>(survey.collections[chunk.collection].id(), chunk.min);
    };
    const std::pair<uint32_t, std::string_view> wanted(response.chunk().collection_id(), request.key());
    const auto after = std::ranges::upper_bound(chunks, wanted, {}, place);
    if (after == chunks.begin() || place(*std::prev(after)).first != wanted.first)
      return FailedPrecondition("collection ", request.collection(), " is still being created");
    const auto index = static_cast<balancer::ChunkIndex>(after - chunks.begin() - 1);
    const balancer::Plan plan = balancer::MakePlan(survey.snapshot, survey.policy);
    for (std::string& sentence : balancer::Explain(survey.snapshot, survey.policy, plan, index))
      response.add_sentences(std::move(sentence));
    const auto step = std::ranges::find(plan.steps, index, &balancer::Step::chunk);
    std::vector<std::string> costs = step != plan.steps.end() ? survey.CostsOf(*step) : std::vector<std::string>();
    if (std::string prediction = survey.PredictionFor(wanted.first); costs.empty() && !prediction.empty())
      costs.push_back(std::move(prediction));
    for (std::string& cost : costs) response.add_sentences(std::move(cost));
    if (const auto title = survey.titles.find(wanted.first); title != survey.titles.end())
      response.add_sentences(StrCat("It has entries of ", title->second, "."));
    if (balancer::HasHotKey(survey.snapshot, survey.policy, index)) {
      response.add_sentences(StrCat(
          "The hot key is ", KeyText(survey.collections[chunks[index].collection], survey.load_keys.at(index)), "."));
    }
    if (const auto move = node_.FindMigration(MigrationId(response.chunk().migration_id()))) {
      response.add_sentences(
          StrCat("Move ", move->id(), move->cause().empty() ? " was begun by hand" : ": " + move->cause(), "."));
    }
    if (!survey.policy.Works(survey.wall)) {
      response.add_sentences(StrCat("The balancer is ", survey.policy.Describe(survey.wall),
                                    ". For now it moves only the chunks of shards that drain."));
    }
    return response;
  }

  static std::string OutcomeOf(const State& state, const v1::Migration& first) {
    const uint64_t batch = migration::BatchOf(first);
    if (batch == 0) return std::string(migration::NameOf(migration::StageOf(first)));
    std::map<std::string_view, int> stages;
    for (uint64_t id = batch; id < batch + first.fold_moves(); ++id) {
      if (const v1::Migration* const move = state.FindMigration(id))
        ++stages[migration::NameOf(migration::StageOf(*move))];
    }
    std::string text;
    for (const auto& [stage, moves] : stages) StrAppend(&text, text.empty() ? "" : ", ", moves, " ", stage);
    return text;
  }

  absl::StatusOr<v1::ListHistoryResponse> History(MonotonicTime deadline) {
    TERRANE_RETURN_IF_ERROR(node_.Barrier(deadline));
    return node_.Read([](const State& state) {
      v1::ListHistoryResponse response;
      for (const v1::PlacementEvent& event : state.history()) {
        v1::HistoryEntry& entry = *response.add_entries();
        *entry.mutable_event() = event;
        if (const v1::Migration* const move = state.FindMigration(event.migration_id()))
          entry.set_outcome(OutcomeOf(state, *move));
      }
      return response;
    });
  }

  absl::StatusOr<v1::SetZoneResponse> ChangeZone(const v1::SetZoneRequest& request, MonotonicTime deadline) {
    const std::string& name = request.zone().name();
    if (!name.empty()) TERRANE_RETURN_IF_ERROR(CheckZoneName(name));
    TERRANE_RETURN_IF_ERROR(node_.Barrier(deadline));
    TERRANE_RETURN_IF_ERROR(node_.Read([&](const State& state) { return CheckZoneHasShard(state, name); }));
    v1::MetadataCommand command;
    command.set_request_id(NewUniqueBytes());
    command.mutable_set_zone()->set_collection(request.collection());
    *command.mutable_set_zone()->mutable_zone() = request.zone();
    command.mutable_set_zone()->set_needs_shard(node_.CheckLevel(kVersion03Level).ok());
    PassOnExpectedZones(node_, request, command.mutable_set_zone());
    TERRANE_ASSIGN_OR_RETURN(const v1::CommandResult result, node_.Commit(std::move(command), deadline));
    v1::SetZoneResponse response;
    *response.mutable_collection() = result.collection();
    response.set_balancer(PolicyOf(node_).Describe(node_.clock()->Wall()));
    return response;
  }

  absl::StatusOr<v1::TagShardResponse> ChangeTags(const v1::TagShardRequest& request, MonotonicTime deadline) {
    for (const std::string& tag : request.add()) TERRANE_RETURN_IF_ERROR(CheckZoneName(tag));
    TERRANE_RETURN_IF_ERROR(node_.Barrier(deadline));
    TERRANE_RETURN_IF_ERROR(CheckShardExists(node_, request.shard()));
    for (const std::string& tag : request.remove()) {
      if (std::ranges::count(request.add(), tag) > 0)
        return InvalidArgument("zone ", tag, " is both added and removed");
      TERRANE_RETURN_IF_ERROR(
          node_.Read([&](const State& state) { return CheckMayLeaveZone(state, request.shard(), tag); }));
    }
    v1::MetadataCommand command;
    command.set_request_id(NewUniqueBytes());
    command.mutable_tag_shard()->set_name(request.shard());
    *command.mutable_tag_shard()->mutable_add() = request.add();
    *command.mutable_tag_shard()->mutable_remove() = request.remove();
    command.mutable_tag_shard()->set_needs_shard(node_.CheckLevel(kVersion03Level).ok());
    TERRANE_RETURN_IF_ERROR(node_.Commit(std::move(command), deadline).status());
    return node_.Read([&](const State& state) {
      v1::TagShardResponse response;
      if (const v1::Shard* const shard = state.FindShard(request.shard())) *response.mutable_tags() = shard->tags();
      return response;
    });
  }

  Node& node_;
  ChunkFrontend& chunks_;
  Surveyor& surveyor_;
  BalancerLoop& balancer_;
  Executor* const executor_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakePlacementService(Node* node, ChunkFrontend* chunks, Surveyor* surveyor,
                                                    BalancerLoop* balancer, Executor* executor) {
  return std::make_unique<PlacementService>(node, chunks, surveyor, balancer, executor);
}

}  // namespace terrane::metadata
