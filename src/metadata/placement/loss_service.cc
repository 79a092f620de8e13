#include "metadata/placement/loss_service.h"

#include <algorithm>
#include <set>
#include <tuple>

#include "common/base/random.h"
#include "common/base/status.h"
#include "metadata/node.h"
#include "metadata/placement/balancer_loop.h"
#include "metadata/shard_reports.h"
#include "metadata/state/losses.h"
#include "net/rpc/unary.h"
#include "terrane/v1/disasters.stubs.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::seconds kTimeForLosses(30);

v1::ListLossesResponse LossesOf(const State& state) {
  v1::ListLossesResponse list;
  for (const auto& [shard, loss] : state.losses()) *list.add_losses() = loss;
  std::set<uint32_t> collections;
  for (const auto& [id, lost] : state.lost_chunks()) {
    v1::ListLossesResponse::Closed& closed = *list.add_closed();
    *closed.mutable_lost() = lost;
    *closed.mutable_chunk() = ChunkOf(state, lost);
    if (const v1::Migration* const back = state.FindMigration(lost.way_back())) closed.set_move(back->reverses());
    collections.insert(lost.collection_id());
  }
  std::sort(list.mutable_closed()->begin(), list.mutable_closed()->end(), [](const auto& a, const auto& b) {
    return std::forward_as_tuple(a.lost().collection_id(), a.lost().min()) <
           std::forward_as_tuple(b.lost().collection_id(), b.lost().min());
  });
  for (const uint32_t id : collections) *list.add_collections() = state.FindCollection(CollectionId(id))->record;
  return list;
}

class LossService final : public v1::Losses::CallbackService {
 public:
  using Context = grpc::CallbackServerContext;
  using Reactor = grpc::ServerUnaryReactor;
  LossService(Node* node, BalancerLoop* loop, Executor* executor) : node_(*node), loop_(*loop), executor_(executor) {}

  Reactor* List(Context* context, const v1::ListLossesRequest*, v1::ListLossesResponse* response) override {
    return Serve(context, [=, this](MonotonicTime) {
      *response = node_.Read(LossesOf);
      return absl::OkStatus();
    });
  }
  Reactor* ForceRollback(Context* context, const v1::ForceRollbackRequest* request, v1::ChangeLossResponse*) override {
    return Serve(context, [=, this](MonotonicTime deadline) { return Force(*request, deadline); });
  }
  Reactor* Advance(Context* context, const v1::AdvanceLostChunksRequest* request, v1::ChangeLossResponse*) override {
    return Serve(context, [=, this](MonotonicTime deadline) {
      const v1::LostChunk::Stage from = request->advance().from();
      if (from != v1::LostChunk::LOADING && from != v1::LostChunk::CHECKING)
        return InvalidArgument("advance.from: expected LOADING or CHECKING");
      v1::LossChange change;
      *change.mutable_advance() = request->advance();
      return Commit(std::move(change), "", deadline);
    });
  }
  Reactor* Dismiss(Context* context, const v1::DismissLossRequest* request, v1::ChangeLossResponse*) override {
    return Serve(context, [=, this](MonotonicTime deadline) {
      v1::LossChange change;
      change.set_dismiss(request->shard());
      return Commit(std::move(change), "an operator dismisses the loss of shard " + request->shard(), deadline);
    });
  }

 private:
  Reactor* Serve(Context* context, std::function<absl::Status(MonotonicTime)> work) {
    return rpc::RunBlocking(context, executor_, [this, work = std::move(work)](const rpc::Call& call) {
      const MonotonicTime deadline = call.DeadlineOr(kTimeForLosses);
      TERRANE_RETURN_IF_ERROR(node_.Barrier(deadline));
      return work(deadline);
    });
  }

  absl::Status Commit(v1::LossChange change, const std::string& note, MonotonicTime deadline) {
    v1::MetadataCommand command;
    command.set_request_id(NewUniqueBytes());
    command.set_note(note);
    *command.mutable_change_loss() = std::move(change);
    absl::Status status = node_.Commit(std::move(command), deadline).status();
    loop_.Poke();
    return status;
  }

  absl::Status Force(const v1::ForceRollbackRequest& request, MonotonicTime deadline) {
    TERRANE_RETURN_IF_ERROR(node_.CheckLevel(kVersion03Level));
    std::set<std::string> new_shards;
    std::set<std::string> shards;
    node_.Read([&](const State& state) {
      for (const uint64_t id : request.moves()) {
        const v1::Migration* const move = state.FindMigration(id);
        if (move == nullptr || !HasOldCopy(state, *move)) continue;  // the command says what to do about these
        new_shards.insert(move->target());
        shards.insert({move->source(), move->target()});
      }
    });
    for (const auto& [shard, status] : AskLeaders(node_, shards, deadline)) {
      if (absl::IsCancelled(status)) return Unavailable(MessageOf(status));  // this node is shutting down
      if (status.ok() && new_shards.contains(shard))
        return rpc::WithReason(
            FailedPrecondition("shard ", shard, " answers, so a rollback without force loses nothing"),
            v1::ErrorDetail::MIGRATION_CONFLICT);
      if (!status.ok() && !new_shards.contains(shard))
        return FailedPrecondition("shard ", shard, " has the old copy, and does not answer. Start its replicas");
    }
    for (const uint64_t id : request.moves()) {
      v1::LossChange change;
      change.mutable_force_rollback()->set_move(id);
      TERRANE_RETURN_IF_ERROR(
          Commit(std::move(change), StrCat("an operator forces the rollback of move ", id), deadline));
    }
    return absl::OkStatus();
  }

  Node& node_;
  BalancerLoop& loop_;
  Executor* const executor_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeLossService(Node* node, BalancerLoop* loop, Executor* executor) {
  return std::make_unique<LossService>(node, loop, executor);
}

}  // namespace terrane::metadata
