#include "metadata/server/workload_service.h"

#include <functional>
#include <optional>

#include "cluster/workload/blocks.h"
#include "cluster/workload/listing.h"
#include "cluster/workload/reports.h"
#include "common/base/mutex.h"
#include "common/base/random.h"
#include "common/base/status.h"
#include "metadata/catalog/collection_frontend.h"
#include "metadata/node.h"
#include "net/rpc/unary.h"
#include "terrane/v1/workload.stubs.h"

namespace terrane::metadata {
namespace {

using workload::ClusterTally;

constexpr std::chrono::seconds kTimeForBlocks(30);
constexpr std::chrono::seconds kTimeToSpreadBlocks(2);

// The tally of this node's present term as the leader.
class TallyOfLeader {
 public:
  using Use = std::function<absl::Status(ClusterTally&)>;
  TallyOfLeader(Node* node, Executor* executor) : node_(*node), executor_(executor) {}

  grpc::ServerUnaryReactor* Run(grpc::CallbackServerContext* context, Use use) {
    return rpc::RunBlocking(context, executor_, [this, use = std::move(use)](const rpc::Call&) { return With(use); });
  }
  // All reports wait for `use`, so it must not block.
  absl::Status With(const Use& use) {
    TERRANE_RETURN_IF_ERROR(node_.CheckLeader());
    const Term term = node_.log().Leader().term;
    MutexLock lock(mutex_);
    if (!tally_ || term != term_) tally_.emplace(node_.clock()->Wall());
    term_ = term;
    return use(*tally_);
  }
  Node& node() { return node_; }
  Executor* executor() { return executor_; }

 private:
  Node& node_;
  Executor* const executor_;
  Mutex mutex_;
  Term term_ ABSL_GUARDED_BY(mutex_);
  std::optional<ClusterTally> tally_ ABSL_GUARDED_BY(mutex_);
};

class ReportsRpc final : public v1::WorkloadReports::CallbackService {
 public:
  explicit ReportsRpc(TallyOfLeader* leader) : leader_(*leader) {}

  grpc::ServerUnaryReactor* Report(grpc::CallbackServerContext* context, const v1::WorkloadReport* report,
                                   v1::WorkloadReceipt* receipt) override {
    return leader_.Run(context, [=, &node = leader_.node()](ClusterTally& sum) {
      *receipt = sum.Take(*report, node.clock()->Wall());
      node.Read([&sum](const State& state) {
        sum.tally().ForgetDropped([&state](uint32_t id) { return state.FindCollection(CollectionId(id)) != nullptr; });
      });
      return absl::OkStatus();
    });
  }

 private:
  TallyOfLeader& leader_;
};

void AddAdvice(const State& state, const ClusterTally& sum, const std::string& scope, v1::ListQueriesResponse* list) {
  workload::AddProposals(list, [&state](std::string_view name) -> const v1::Collection* {
    const State::CollectionEntry* const entry = state.FindCollection(name);
    return entry == nullptr ? nullptr : &entry->record;
  });
  for (const State::CollectionEntry* entry : state.CollectionsIn(DatabaseOf(scope))) {
    if (workload::IsInScope(entry->record.name(), scope)) workload::AddUnused(sum, entry->record, list);
  }
}

class WorkloadRpc final : public v1::Workload::CallbackService {
 public:
  using Context = grpc::CallbackServerContext;
  explicit WorkloadRpc(TallyOfLeader* leader) : leader_(*leader), node_(leader->node()) {}

  grpc::ServerUnaryReactor* ListQueries(Context* context, const v1::ListQueriesRequest* request,
                                        v1::ListQueriesResponse* response) override {
    return leader_.Run(context, [=, this](ClusterTally& sum) -> absl::Status {
      TERRANE_ASSIGN_OR_RETURN(*response, workload::ListQueries(sum, *request));
      node_.Read([&](const State& state) {
        AddAdvice(state, sum, request->scope(), response);
        for (v1::QueryStatistics& query : *response->mutable_queries())
          query.set_blocked(state.query_blocks().contains(query.id()));
      });
      return absl::OkStatus();
    });
  }
  grpc::ServerUnaryReactor* ResetQueries(Context* context, const v1::ResetQueriesRequest*,
                                         v1::ResetQueriesResponse*) override {
    return leader_.Run(context, [this](ClusterTally& sum) {
      sum.ResetQueries(node_.clock()->Wall());
      return absl::OkStatus();
    });
  }
  grpc::ServerUnaryReactor* ListIndexUses(Context* context, const v1::ListIndexUsesRequest* request,
                                          v1::ListIndexUsesResponse* response) override {
    return leader_.Run(context, [=, this](ClusterTally& sum) {
      const uint32_t id = node_.Read([request](const State& state) {
        const State::CollectionEntry* const entry = state.FindCollection(request->collection());
        return entry == nullptr ? 0 : entry->record.id();
      });
      if (id == 0) return NoSuchCollection(node_, request->collection());
      *response = workload::ListIndexUses(sum, id);
      return absl::OkStatus();
    });
  }
  grpc::ServerUnaryReactor* GetLoad(Context* context, const v1::GetLoadRequest*,
                                    v1::GetLoadResponse* response) override {
    return leader_.Run(context, [=, this](ClusterTally& sum) {
      *response = workload::ListLoad(sum, node_.clock()->Wall());
      return absl::OkStatus();
    });
  }
  grpc::ServerUnaryReactor* BlockQuery(Context* context, const v1::BlockQueryRequest* request,
                                       v1::BlockQueryResponse* response) override {
    return rpc::RunBlocking(context, leader_.executor(), [=, this](const rpc::Call& call) -> absl::Status {
      TERRANE_RETURN_IF_ERROR(workload::CheckShapeId(request->id()));
      TERRANE_RETURN_IF_ERROR(workload::CheckBlockReason(request->reason()));
      TERRANE_RETURN_IF_ERROR(node_.CheckLeader());
      TERRANE_RETURN_IF_ERROR(node_.CheckLevel(kVersion02Level));
      TERRANE_ASSIGN_OR_RETURN(v1::QueryBlock block, BlockFor(request->id()));
      block.set_reason(request->reason());
      block.clear_since_ms();
      v1::MetadataCommand command;
      *command.mutable_block_query()->mutable_block() = block;
      TERRANE_RETURN_IF_ERROR(ChangeBlocks(std::move(command), request->request_id(), call));
      // Another operator may have unblocked it meanwhile.
      *response->mutable_block() = StoredBlock(request->id()).value_or(block);
      return absl::OkStatus();
    });
  }
  grpc::ServerUnaryReactor* UnblockQuery(Context* context, const v1::UnblockQueryRequest* request,
                                         v1::UnblockQueryResponse*) override {
    return rpc::RunBlocking(context, leader_.executor(), [=, this](const rpc::Call& call) -> absl::Status {
      TERRANE_RETURN_IF_ERROR(workload::CheckShapeId(request->id()));
      v1::MetadataCommand command;
      command.mutable_unblock_query()->set_id(request->id());
      return ChangeBlocks(std::move(command), request->request_id(), call);
    });
  }
  grpc::ServerUnaryReactor* ListQueryBlocks(Context* context, const v1::ListQueryBlocksRequest* request,
                                            v1::ListQueryBlocksResponse* response) override {
    return rpc::RunBlocking(context, leader_.executor(), [=, this](const rpc::Call& call) -> absl::Status {
      TERRANE_RETURN_IF_ERROR(node_.Barrier(call.DeadlineOr(kTimeForBlocks)));
      node_.Read([&](const State& state) {
        for (const auto& [id, block] : state.query_blocks()) {
          if (workload::IsInScope(block.collection(), request->scope())) *response->add_blocks() = block;
        }
      });
      return absl::OkStatus();
    });
  }

 private:
  std::optional<v1::QueryBlock> StoredBlock(const std::string& id) const {
    return node_.Read([&id](const State& state) -> std::optional<v1::QueryBlock> {
      const auto found = state.query_blocks().find(id);
      if (found == state.query_blocks().end()) return std::nullopt;
      return found->second;
    });
  }
  // The tally may have forgotten a shape that is blocked.
  absl::StatusOr<v1::QueryBlock> BlockFor(const std::string& id) {
    if (std::optional<v1::QueryBlock> stored = StoredBlock(id)) return *std::move(stored);
    v1::QueryBlock block;
    const TallyOfLeader::Use find = [&](ClusterTally& sum) -> absl::Status {
      TERRANE_ASSIGN_OR_RETURN(block, workload::BlockOfShape(sum.tally(), id));
      return absl::OkStatus();
    };
    TERRANE_RETURN_IF_ERROR(leader_.With(find));
    return block;
  }
  absl::Status ChangeBlocks(v1::MetadataCommand command, const std::string& request_id, const rpc::Call& call) {
    command.set_request_id(request_id.empty() ? NewUniqueBytes() : request_id);
    TERRANE_ASSIGN_OR_RETURN(const v1::CommandResult result,
                             node_.Commit(std::move(command), call.DeadlineOr(kTimeForBlocks)));
    node_.proxies().AwaitConfirmations(result.revision(), kTimeToSpreadBlocks);
    return absl::OkStatus();
  }

  TallyOfLeader& leader_;
  Node& node_;
};

}  // namespace

class WorkloadService::Impl {
 public:
  Impl(Node* node, Executor* executor) : leader(node, executor) {}

  TallyOfLeader leader;
  WorkloadRpc service{&leader};
  ReportsRpc reports{&leader};
};

WorkloadService::WorkloadService(Node* node, Executor* executor) : impl_(std::make_unique<Impl>(node, executor)) {}
WorkloadService::~WorkloadService() = default;
grpc::Service* WorkloadService::service() {
  return &impl_->service;
}
grpc::Service* WorkloadService::reports() {
  return &impl_->reports;
}

workload::QueryList WorkloadService::QueriesOf(const std::string& collection) {
  workload::QueryList queries;
  const TallyOfLeader::Use copy = [&](ClusterTally& sum) {
    for (const auto& [key, query] : sum.tally().queries()) {
      if (collection.empty() || query.shape().collection() == collection) *queries.Add() = query;
    }
    return absl::OkStatus();
  };
  impl_->leader.With(copy).IgnoreError();
  return queries;
}

}  // namespace terrane::metadata
