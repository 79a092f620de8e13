#include "shard/server/transaction_service.h"

#include "net/rpc/unary.h"
#include "shard/transaction/transaction_path.h"
#include "terrane/v1/shard.stubs.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

class ShardTransactionService final : public v1::ShardTransactions::CallbackService {
 public:
  explicit ShardTransactionService(const Core* core) : core_(*core) {}

  grpc::ServerUnaryReactor* AskOutcome(grpc::CallbackServerContext* context, const v1::AskOutcomeRequest* request,
                                       v1::AskOutcomeResponse* response) override {
    return rpc::RunUnary(context, core_.executor, [=, this](const rpc::Call& call, rpc::Done done) {
      core_.transactions->AskOutcome({call.deadline(), nullptr}, request, response, std::move(done));
    });
  }
  grpc::ServerUnaryReactor* ListPrepared(grpc::CallbackServerContext* context, const v1::ListPreparedRequest* request,
                                         v1::ListPreparedResponse* response) override {
    return rpc::RunUnary(context, core_.executor, [=, this](const rpc::Call&, rpc::Done done) {
      core_.transactions->ListPrepared({}, request, response, std::move(done));
    });
  }
  grpc::ServerUnaryReactor* ReadHistory(grpc::CallbackServerContext* context, const v1::ReadHistoryRequest* request,
                                        v1::ChunkHistory* response) override {
    return rpc::RunBlocking(context, core_.executor, [=, this](const rpc::Call&) -> absl::Status {
      TERRANE_ASSIGN_OR_RETURN(*response, shard::ReadHistory(core_, *request));
      return absl::OkStatus();
    });
  }

 private:
  const Core& core_;
};

// All changes that count up to this time have been applied. That of a prepared change is not known yet, but it is later than
// its entry.
uint64_t RecordedUntil(const Core& core) {
  uint64_t first_open = core.applier->recent_changes().applied_time();
  const std::shared_ptr<const PreparedList> all = core.applier->locks().All();
  for (const SharedPrepared& prepared : *all) first_open = std::min(first_open, prepared->time());
  return std::max<uint64_t>(first_open, 1) - 1;
}

// It names no collection, and needs one page with all changes after the horizon.
absl::StatusOr<v1::ChunkHistory> ExportToOlderShard(const Core& core, v1::ReadHistoryRequest request) {
  const std::shared_ptr<const Ownership> ownership = core.applier->View();
  const OwnedChunk* const chunk = ownership->At(CopyId(request.copy_id()), request.range().min());
  if (chunk == nullptr) return NotFound("the copy is no longer on this shard");
  request.set_collection_id(chunk->collection.value());
  request.set_time(HybridSpan(core.proposer->LogWall() - Arrivals::kInheritedWhole));
  request.set_all_after(request.time());
  request.set_arrival(UINT64_MAX);
  TERRANE_ASSIGN_OR_RETURN(v1::ChunkHistory page, core.applier->history().Export(request));
  if (!page.resume().empty()) return absl::ResourceExhaustedError("the old versions do not fit into one page");
  page.set_horizon(std::max(page.horizon(), request.time()));
  for (v1::ChunkHistory::OldVersion& old : *page.mutable_changes()) old.set_entry_time(old.time());
  std::sort(page.mutable_changes()->pointer_begin(), page.mutable_changes()->pointer_end(),
            [](const auto* a, const auto* b) { return a->time() > b->time(); });
  return page;
}

}  // namespace

absl::StatusOr<v1::ChunkHistory> ReadHistory(const Core& core, const v1::ReadHistoryRequest& request) {
  if (request.for_peer()) return core.applier->history().ExportToPeer(request);
  TERRANE_RETURN_IF_ERROR(core.proposer->ServingTerm().status());
  // A replica that has lost its leadership may not know it yet.
  if (core.store->AppliedPosition() < Position(request.fence()))
    return Unavailable("this replica has not applied the fence");
  if (request.collection_id() == 0) return ExportToOlderShard(core, request);
  return core.applier->history().Export(request, RecordedUntil(core));
}

std::unique_ptr<grpc::Service> MakeTransactionService(const Core* core) {
  return std::make_unique<ShardTransactionService>(core);
}

}  // namespace terrane::shard
