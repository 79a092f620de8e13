#include "shard/server/move_service.h"

#include <utility>

#include "common/runtime/logging.h"
#include "common/runtime/machine_cores.h"
#include "migration/ownership/convert.h"
#include "net/rpc/unary.h"
#include "shard/jobs/collection_drop.h"
#include "shard/jobs/index_builder.h"
#include "shard/jobs/reshard_sender.h"
#include "shard/jobs/reshard_steps.h"
#include "shard/transaction/transaction_path.h"
#include "terrane/v1/shard.stubs.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

using grpc::CallbackServerContext;
using grpc::ServerUnaryReactor;

class MoveService final : public v1::ShardMove::CallbackService {
 public:
  MoveService(const Core* core, Splitter* splitter, ImportController* imports, Executor* steps, Executor* slow,
              IndexBuilder* indexes, rpc::ChannelPool* pool)
      : core_(*core),
        splitter_(*splitter),
        imports_(*imports),
        steps_(steps),
        slow_(slow),
        indexes_(indexes),
        pool_(pool) {}

  ServerUnaryReactor* CreateChunk(CallbackServerContext* context, const v1::CreateChunkStep* request,
                                  v1::StepResponse* response) override {
    v1::ShardEntry entry;
    *entry.mutable_create_chunk() = request->entry();
    return Step(context, std::move(entry), {}, response);
  }
  ServerUnaryReactor* Pin(CallbackServerContext* context, const v1::PinStep* request,
                          v1::StepResponse* response) override {
    v1::ShardEntry entry;
    *entry.mutable_pin() = request->entry();
    response->set_locked_ms(
        core_.transactions->LockedFor(CopyId(request->entry().copy_id()), FromProto(request->entry().range())).count());
    return Step(context, std::move(entry), request->entry().move(), response);
  }
  ServerUnaryReactor* Fence(CallbackServerContext* context, const v1::FenceStep* request,
                            v1::StepResponse* response) override {
    v1::ShardEntry entry;
    *entry.mutable_fence() = request->entry();
    return rpc::RunUnary(context, nullptr, [&](const rpc::Call&, rpc::Done done) {
      if (const auto term = core_.proposer->ServingTerm(); !term.ok()) return done(term.status());
      core_.transactions->Fence(std::move(entry), [this, move = FromProto(request->entry().move()), response,
                                                   done = std::move(done)](const absl::StatusOr<EntryResult>& result) {
        done(result.ok() ? Fill(*result, move, response) : result.status());
      });
    });
  }
  ServerUnaryReactor* FenceReads(CallbackServerContext* context, const v1::FenceReadsStep* request,
                                 v1::StepResponse* response) override {
    v1::ShardEntry entry;
    *entry.mutable_fence_reads() = request->entry();
    return Step(context, std::move(entry), request->entry().move(), response);
  }
  ServerUnaryReactor* Release(CallbackServerContext* context, const v1::ReleaseStep* request,
                              v1::StepResponse* response) override {
    v1::ShardEntry entry;
    *entry.mutable_release_copy() = request->entry();
    return Step(context, std::move(entry), request->entry().move(), response);
  }
  ServerUnaryReactor* EndAttempt(CallbackServerContext* context, const v1::EndAttemptStep* request,
                                 v1::StepResponse* response) override {
    v1::ShardEntry entry;
    *entry.mutable_end_attempt() = request->entry();
    imports_.AttemptEnded(FromProto(request->entry().move()), CopyId(request->entry().copy_id()));
    return Step(context, std::move(entry), request->entry().move(), response);
  }
  ServerUnaryReactor* DropCopy(CallbackServerContext* context, const v1::DropCopyStep* request,
                               v1::StepResponse* response) override {
    if (request->entry().move().migration_id() == 0) {
      return rpc::RunBlocking(context, slow_, [=, this](const rpc::Call& call) -> absl::Status {
        if (call.cancelled()) return absl::CancelledError("the caller has given up");
        TERRANE_ASSIGN_OR_RETURN(const EntryResult result, DropWithOutcomes(core_, request->entry()));
        return Fill(result, {}, response);
      });
    }
    v1::ShardEntry entry;
    *entry.mutable_drop_copy() = request->entry();
    return Step(context, std::move(entry), request->entry().move(), response);
  }
  ServerUnaryReactor* Prepare(CallbackServerContext* context, const v1::PrepareStep* request,
                              v1::StepResponse* response) override {
    v1::ShardEntry entry;
    *entry.mutable_prepare_copy() = request->entry();
    return Step(context, std::move(entry), request->entry().move(), response);
  }
  ServerUnaryReactor* Own(CallbackServerContext* context, const v1::OwnStep* request,
                          v1::StepResponse* response) override {
    v1::ShardEntry entry;
    *entry.mutable_own_copy() = request->entry();
    return Step(context, std::move(entry), request->entry().move(), response);
  }
  ServerUnaryReactor* TakeBack(CallbackServerContext* context, const v1::TakeBackStep* request,
                               v1::StepResponse* response) override {
    return rpc::RunBlocking(context, steps_, [=, this](const rpc::Call& call) -> absl::Status {
      const v1::TakeBack& step = request->entry();
      const CopyId copy(step.copy_id());
      imports_.AttemptEnded(FromProto(step.move()), copy);
      v1::ShardEntry entry;
      *entry.mutable_take_back() = step;
      const auto time = call.DeadlineOr(std::chrono::seconds(5)) - core_.clock->Now();
      TERRANE_ASSIGN_OR_RETURN(const EntryResult result, core_.proposer->ProposeAndWait(std::move(entry), time));
      const std::shared_ptr<const Ownership> ownership = core_.applier->View();
      if (const OwnedChunk* const chunk = ownership->At(copy, step.range().min()))
        response->set_complete_time(chunk->complete_time);
      return Fill(result, FromProto(step.move()), response);
    });
  }
  ServerUnaryReactor* GiveUp(CallbackServerContext* context, const v1::GiveUpStep* request,
                             v1::StepResponse* response) override {
    v1::ShardEntry entry;
    *entry.mutable_give_up_copy() = request->entry();
    return Step(context, std::move(entry), request->entry().move(), response);
  }

  ServerUnaryReactor* DropEmpty(CallbackServerContext* context, const v1::DropEmptyStep* request,
                                v1::StepResponse* response) override {
    v1::ShardEntry entry;
    *entry.mutable_drop_empty_copy() = request->entry();
    return Step(context, std::move(entry), request->entry().move(), response);
  }
  ServerUnaryReactor* SetIndexes(CallbackServerContext* context, const v1::SetIndexesStep* request,
                                 v1::IndexesStatus* response) override {
    return rpc::RunBlocking(context, steps_, [this, request, response](const rpc::Call&) -> absl::Status {
      if (indexes_ == nullptr) return absl::UnimplementedError("this shard builds no indexes");
      TERRANE_ASSIGN_OR_RETURN(*response, indexes_->Set(*request));
      return absl::OkStatus();
    });
  }

  ServerUnaryReactor* ReadRekeyed(CallbackServerContext* context, const v1::ReadRekeyedRequest* request,
                                  v1::RekeyedPage* page) override {
    // The switch waits for the changes.
    Executor* const workers = request->kind() == v1::ReadRekeyedRequest::CHANGES ? steps_ : slow_;
    return rpc::RunBlocking(context, workers, [=, this](const rpc::Call& call) {
      return call.cancelled() ? absl::CancelledError("the caller has given up")
                              : shard::ReadRekeyed(core_, *request, page);
    });
  }
  ServerUnaryReactor* Reshard(CallbackServerContext* context, const v1::ReshardStep* request,
                              v1::ReshardAnswer* answer) override {
    Executor* const workers = request->has_send() ? &resharding_ : steps_;
    return rpc::RunBlocking(context, workers, [=, this](const rpc::Call& call) -> absl::Status {
      if (!request->has_send()) return RunReshardStep(core_, *request, answer);
      if (pool_ == nullptr) return absl::UnimplementedError("this shard calls no others");
      TERRANE_ASSIGN_OR_RETURN(*answer->mutable_sent(), SendRekeyed(core_, pool_, StateOf(call), *request));
      return absl::OkStatus();
    });
  }
  ServerUnaryReactor* StoreRekeyed(CallbackServerContext* context, const v1::StoreRekeyedRequest* request,
                                   v1::StoreRekeyedResponse*) override {
    return rpc::RunBlocking(context, &resharding_, [=, this](const rpc::Call& call) {
      return shard::StoreRekeyed(core_, StateOf(call), *request);
    });
  }

  ServerUnaryReactor* SplitChunk(CallbackServerContext* context, const v1::SplitChunkStep* request,
                                 v1::StepResponse* response) override {
    return rpc::RunBlocking(context, slow_, [this, request, response](const rpc::Call& call) -> absl::Status {
      auto result = splitter_.Split(StateOf(call), *request);
      if (!result.ok()) return result.status();
      response->set_at(result->at);
      return Fill(result->entry, {}, response);
    });
  }
  ServerUnaryReactor* Import(CallbackServerContext* context, const v1::ImportStep* request,
                             v1::ImportStatus* response) override {
    return rpc::RunBlocking(context, steps_, [this, request, response](const rpc::Call&) {
      return Look([&] { return imports_.Import(*request); }, response);
    });
  }
  ServerUnaryReactor* Verify(CallbackServerContext* context, const v1::VerifyStep* request,
                             v1::VerifyStatus* response) override {
    return rpc::RunBlocking(context, steps_, [this, request, response](const rpc::Call&) {
      return Look([&] { return imports_.Verify(*request); }, response);
    });
  }
  ServerUnaryReactor* Complete(CallbackServerContext* context, const v1::CompleteStep* request,
                               v1::StepResponse* response) override {
    if (request->after_time() != 0) {
      return rpc::RunUnary(context, nullptr, [this, request](const rpc::Call&, rpc::Done done) {
        core_.transactions->PromiseTime(request->after_time(), std::move(done));
      });
    }
    return rpc::RunBlocking(context, steps_, [this, request, response](const rpc::Call& call) -> absl::Status {
      if (const auto term = core_.proposer->ServingTerm(); !term.ok()) return term.status();
      auto result = imports_.Complete(*request, call.DeadlineOr(std::chrono::seconds(2)));
      return result.ok() ? Fill(*result, FromProto(request->move()), response) : result.status();
    });
  }

 private:
  static CallState StateOf(const rpc::Call& call) {
    return {call.deadline(), [&call] { return call.cancelled(); }};
  }

  ServerUnaryReactor* Step(CallbackServerContext* context, v1::ShardEntry entry, const v1::MoveRef& move,
                           v1::StepResponse* response) {
    return rpc::RunUnary(context, nullptr, [&](const rpc::Call&, rpc::Done done) {
      const auto term = core_.proposer->ServingTerm();
      if (!term.ok()) return done(term.status());
      if (absl::Status fits = CheckCanEnforce(entry.create_chunk().schema()); !fits.ok()) return done(std::move(fits));
      if (entry.has_own_copy()) {
        const EntryResult may = core_.applier->View()->CheckOwn(entry.own_copy());
        if (!may.ok()) {
          // Do not log the entry: each replica that has not applied K, which completes the copy, would then fetch a
          // checkpoint. If the move is committed nevertheless, the others have applied K, so one of them should lead.
          core_.proposer->log()->TransferLeadership().IgnoreError();
          return done(Fill(may, FromProto(move), response));
        }
      }
      core_.proposer->Propose(
          *term, std::move(entry),
          [this, move = FromProto(move), response, done = std::move(done)](replication::ProposeResult result) {
            const auto* outcome = std::any_cast<EntryResult>(&result.value);
            if (outcome == nullptr) return done(core_.proposer->StatusOf(result));
            done(Fill(*outcome, move, response));
          });
    });
  }

  // Fills in the response, also after a refusal, and returns the status.
  absl::Status Fill(const EntryResult& result, const MoveRef& move, v1::StepResponse* response) {
    response->set_position(result.position.value());
    *response->mutable_digest() = storage::ToProto(result.digest);
    response->set_applied(core_.store->AppliedPosition().value());
    response->set_time(core_.proposer->NextTime());
    absl::Status status = ToStatus(result, move);
    if (!status.ok() && move.id.value() != 0) {
      LogInfo("shard", "refused a step of a move",
              {{"migration", move.id}, {"attempt", move.attempt}, {"status", status}});
    }
    return status;
  }

  template <typename Fn, typename Response>
  absl::Status Look(Fn fn, Response* response) {
    if (const auto term = core_.proposer->ServingTerm(); !term.ok()) return term.status();
    auto result = fn();
    if (result.ok()) *response = *std::move(result);
    return result.status();
  }

  const Core& core_;
  Splitter& splitter_;
  ImportController& imports_;
  Executor* const steps_;
  Executor* const slow_;
  IndexBuilder* const indexes_;
  rpc::ChannelPool* const pool_;
  // All other shards may send at once, and a fenced move must not wait behind them.
  Executor resharding_{"reshard", ThreadsForBackground()};  // one sends, and the others store
};

}  // namespace

std::unique_ptr<grpc::Service> MakeMoveService(const Core* core, Splitter* splitter, ImportController* imports,
                                               Executor* steps, Executor* slow, IndexBuilder* indexes,
                                               rpc::ChannelPool* pool) {
  return std::make_unique<MoveService>(core, splitter, imports, steps, slow, indexes, pool);
}

}  // namespace terrane::shard
