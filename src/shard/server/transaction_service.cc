#include "shard/server/transaction_service.h"

#include "rpc/unary.h"
#include "shard/transaction/transaction_path.h"
#include "terrane/v1/shard.grpc.pb.h"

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

}  // namespace

absl::StatusOr<v1::ChunkHistory> ReadHistory(const Core& core, const v1::ReadHistoryRequest& request) {
  TERRANE_RETURN_IF_ERROR(core.proposer->ServingTerm().status());
  // A replica that has lost its leadership may not know it yet.
  if (core.store->AppliedPosition() < Position(request.fence()))
    return Unavailable("this replica has not applied the fence");
  return core.applier->history().Export(request);
}

std::unique_ptr<grpc::Service> MakeTransactionService(const Core* core) {
  return std::make_unique<ShardTransactionService>(core);
}

}  // namespace terrane::shard
