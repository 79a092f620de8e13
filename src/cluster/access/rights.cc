#include "cluster/access/rights.h"

#include "absl/container/flat_hash_map.h"
#include "cluster/access/needs.h"
#include "common/base/status.h"
#include "terrane/v1/access.pb.h"
#include "terrane/v1/backup.pb.h"
#include "terrane/v1/backup_jobs.pb.h"
#include "terrane/v1/changes.pb.h"
#include "terrane/v1/cluster.pb.h"
#include "terrane/v1/diagnostics.pb.h"
#include "terrane/v1/disasters.pb.h"
#include "terrane/v1/jobs.pb.h"
#include "terrane/v1/nodes.pb.h"
#include "terrane/v1/placement.pb.h"
#include "terrane/v1/transactions.pb.h"
#include "terrane/v1/workload.pb.h"

namespace terrane::access {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::Message;

class Rules {
 public:
  Rules() {
    AddDocuments();
    AddCollections();
    AddCluster();
    AddPlacement();
    AddAccess();
    // The bounds of new chunks are values of documents, and findings quote them. A rename moves them out of a chosen place.
    MarkReaders<v1::ReadChunksRequest, v1::SaveChunksRequest, v1::SaveChangesRequest, v1::ReshardRequest,
                v1::SplitChunkRequest, v1::CheckRequest, v1::VerifyCollectionRequest, v1::RenameCollectionRequest>();
  }
  const Rule& For(const Descriptor* request) const {
    const auto found = rules_.find(request);
    return found == rules_.end() ? unknown_ : found->second;
  }

 private:
  using Kind = Rule::Kind;
  static constexpr Actions kSeesStatus = action::kServerStatus | action::kListShards;
  static constexpr Actions kLogin = 0;

  // `collection`: the name of the field that names one; empty: the request is about the cluster.
  template <typename... Requests>
  void Add(Actions actions, Kind kind, const std::string& collection = "", Need::Kind need = Need::Kind::kAll) {
    for (const Descriptor* request : {Requests::descriptor()...}) {
      std::string_view name = request->name();
      name.remove_suffix(std::string_view("Request").size());
      const auto* const filter = request->FindFieldByName("filter");
      const auto* const update = request->FindFieldByName("update");
      rules_[request] = {
          name,
          actions,
          need,
          kind,
          request->FindFieldByName(collection),
          filter != nullptr ? filter : request->FindFieldByName("pipeline"),
          request->FindFieldByName("sort"),
          request->FindFieldByName("format"),
          update != nullptr && update->type() == google::protobuf::FieldDescriptor::TYPE_BYTES ? update : nullptr};
    }
  }

  template <typename... Requests>
  void MarkReaders() {
    for (const Descriptor* request : {Requests::descriptor()...}) rules_[request].reads_documents = true;
  }

  void AddDocuments() {
    Add<v1::FindRequest, v1::FindOneRequest, v1::CountRequest, v1::AggregateRequest, v1::ExplainRequest,
        v1::DistinctRequest>(action::kFind, Kind::kData, "collection");
    Add<v1::InsertRequest>(action::kInsert, Kind::kData, "collection");
    Add<v1::UpdateRequest, v1::ReplaceRequest, v1::UpdateManyRequest>(action::kUpdate, Kind::kData, "collection");
    Add<v1::DeleteRequest, v1::DeleteManyRequest>(action::kRemove, Kind::kData, "collection");
    Add<v1::FindAndModifyRequest, v1::BulkWriteRequest>(action::kWrites, Kind::kData, "collection", Need::Kind::kOne);
    // It waits on purpose, so it must not count as slow or as a sign of overload.
    Add<v1::ReadChangesRequest>(action::kFind | action::kChangeStream, Kind::kLook, "scope");
    // What they contain decides.
    Add<v1::StatementRequest, v1::ApplyRequest>(kLogin, Kind::kData);
    // Only the client that knows the random session can end its transaction, and the limits must not keep it from that.
    Add<v1::CommitRequest, v1::AbortRequest>(kLogin, Kind::kLook);
  }

  void AddCollections() {
    constexpr Need::Kind kOne = Need::Kind::kOne;
    Add<v1::ListCollectionsRequest>(kLogin, Kind::kLook);  // the answer has only what concerns the user
    Add<v1::ListIndexesRequest>(action::kListIndexes | action::kIndexStats, Kind::kLook, "collection", kOne);
    Add<v1::ListIndexUsesRequest>(action::kIndexStats, Kind::kLook, "collection");
    Add<v1::ListChunksRequest>(action::kCollStats | action::kMoveChunk, Kind::kLook, "collection", kOne);
    Add<v1::ListQueriesRequest>(action::kCollStats, Kind::kLook, "scope");
    Add<v1::ListQueryBlocksRequest>(action::kCollStats | action::kBlockQueries, Kind::kLook, "scope", kOne);
    Add<v1::CreateCollectionRequest>(action::kCreateCollection, Kind::kCommand, "name");
    // The first document or index creates its collection.
    Add<v1::CreateUnshardedRequest>(action::kCreateCollection | action::kInsert | action::kCreateIndex, Kind::kCommand,
                                    "name", kOne);
    Add<v1::ConfigureCollectionRequest>(action::kCreateCollection | action::kCollMod, Kind::kCommand, "name", kOne);
    Add<v1::DropCollectionRequest>(action::kDropCollection | action::kDropDatabase, Kind::kCommand, "name", kOne);
    Add<v1::RenameCollectionRequest>(action::kDropCollection | action::kRenameCollection, Kind::kCommand, "name", kOne);
    Add<v1::CreateIndexRequest>(action::kCreateIndex, Kind::kCommand, "collection");
    Add<v1::DropIndexRequest>(action::kDropIndex, Kind::kCommand, "collection");
    Add<v1::ShardCollectionRequest>(action::kEnableSharding, Kind::kCommand, "name");
    Add<v1::ReshardRequest, v1::SteerReshardingRequest>(action::kReshardCollection, Kind::kCommand, "name");
    Add<v1::ShowReshardingRequest>(action::kCollStats | action::kReshardCollection, Kind::kLook, "name", kOne);
    Add<v1::SetWriteGateRequest>(action::kBlockWrites, Kind::kCommand, "name");
    Add<v1::SplitChunkRequest>(action::kSplitChunk, Kind::kCommand, "collection");
    Add<v1::CheckRequest>(action::kValidate, Kind::kCommand, "collection");
    Add<v1::CompactRequest>(action::kCompact, Kind::kCommand, "collection");
  }

  void AddCluster() {
    Add<v1::StatusRequest, v1::ListMigrationsRequest, v1::ShowMigrationRequest, v1::ListSettingsRequest,
        v1::GetLoadRequest, v1::SurveyReplicasRequest>(kSeesStatus, Kind::kLook, "", Need::Kind::kOne);
    Add<v1::InspectProcessRequest>(action::kServerStatus | action::kGetCmdLineOpts, Kind::kLook);
    Add<v1::ListShardsRequest>(action::kListShards, Kind::kLook);
    Add<v1::ResetQueriesRequest>(action::kEnableProfiler, Kind::kCommand);
    Add<v1::BlockQueryRequest, v1::UnblockQueryRequest>(action::kBlockQueries, Kind::kCommand);
    Add<v1::MoveChunkRequest>(action::kMoveChunk | action::kMoveCollection, Kind::kCommand, "collection",
                              Need::Kind::kOne);
    Add<v1::DecideMigrationRequest, v1::AbortMigrationRequest, v1::PauseMigrationRequest>(action::kMoveChunk,
                                                                                          Kind::kCommand);
    Add<v1::VerifyCollectionRequest>(action::kConfigureReplicas, Kind::kCommand, "collection");
    Add<v1::ChangeReplicaRequest, v1::ChangeMetadataNodeRequest>(action::kConfigureReplicas, Kind::kCommand);
    Add<v1::StepDownRequest>(action::kStepDown, Kind::kCommand);
    Add<v1::FinishUpgradeRequest, v1::UpgradeLibrariesRequest>(action::kFinishUpgrade, Kind::kCommand);
    Add<v1::SetSettingRequest>(action::kSetSetting, Kind::kCommand);
    Add<v1::GetCatalogRequest, v1::NoteBackupRequest>(action::kBackUp, Kind::kCommand);
    Add<v1::ReadChunksRequest, v1::SaveChunksRequest>(action::kBackUp | action::kFind, Kind::kCommand);
    Add<v1::GetHistoryRequest, v1::LeaseBackupRequest, v1::AskForBackupRequest>(action::kBackUp, Kind::kLook);
    // The proxies write all data to that place, with their own keys.
    Add<v1::ScheduleBackupRequest>(action::kAll, Kind::kCommand);
    Add<v1::SaveChangesRequest>(action::kBackUp | action::kFind, Kind::kLook);
    Add<v1::InspectGroupRequest, v1::CheckFilesRequest, v1::SupplyFileRequest>(action::kAll, Kind::kLook);
    Add<v1::RenewStepRequest>(action::kAll, Kind::kLook);
    Add<v1::CatalogStepRequest>(action::kAll, Kind::kCommand);
    Add<v1::RestoreCollectionRequest, v1::LoadChunksRequest, v1::RecoverGroupRequest>(action::kAll, Kind::kCommand);
    Add<v1::RebuildMetadataRequest, v1::ForceRollbackRequest, v1::AdvanceLostChunksRequest, v1::DismissLossRequest>(
        action::kAll, Kind::kCommand);
    Add<v1::ListLossesRequest>(kSeesStatus, Kind::kLook, "", Need::Kind::kOne);
  }

  void AddPlacement() {
    // Their answers show shard keys of all databases.
    Add<v1::GetPlanRequest, v1::ExplainChunkRequest, v1::ListHistoryRequest, v1::PlanArrivalRequest>(
        kSeesStatus, Kind::kLook, "", Need::Kind::kOne);
    Add<v1::MergeChunksRequest, v1::PinChunkRequest, v1::SetZoneRequest>(action::kMoveChunk, Kind::kCommand,
                                                                         "collection");
    Add<v1::ConfigureBalancingRequest>(action::kMoveChunk, Kind::kCommand, "collection");
    Add<v1::SpreadCollectionRequest>(action::kEnableSharding, Kind::kCommand, "collection");
    Add<v1::TagShardRequest>(action::kAddShard, Kind::kCommand);
    Add<v1::DrainShardsRequest, v1::ConsolidateShardsRequest, v1::RemoveShardRequest, v1::RetireNodesRequest>(
        action::kRemoveShard, Kind::kCommand);
    Add<v1::ListNodesRequest, v1::GetNodePlanRequest, v1::ListNodeHistoryRequest>(kSeesStatus, Kind::kLook, "",
                                                                                  Need::Kind::kOne);
    Add<v1::ListJobsRequest>(kSeesStatus, Kind::kLook, "", Need::Kind::kOne);
    Add<v1::MoveShardRequest, v1::SteerJobRequest>(action::kRemoveShard, Kind::kCommand);
    Add<v1::MaintainNodeRequest>(action::kStepDown, Kind::kCommand);
  }

  void AddAccess() {
    Add<v1::StartLoginRequest, v1::FinishLoginRequest>(kLogin, Kind::kFree);
    Add<v1::WhoAmIRequest, v1::ListOperationsRequest, v1::ListRolesRequest>(kLogin, Kind::kLook);
    Add<v1::ListUsersRequest>(action::kViewUser, Kind::kLook, "", Need::Kind::kSomewhere);
    Add<v1::CancelOperationRequest, v1::CreateUserRequest, v1::UpdateUserRequest, v1::DropUserRequest,
        v1::ChangeRoleRequest>(kLogin, Kind::kCommand);
    Add<v1::RestoreUsersRequest>(action::kCreateUser | action::kCreateRole | action::kGrantRole, Kind::kCommand);
  }

  absl::flat_hash_map<const Descriptor*, Rule> rules_;
  const Rule unknown_{.name = "Unknown"};
};

// Such a request closes a database, or passes its gate. So it needs the same right as SetWriteGate.
bool ChangesCollectionAsWriter(const Rule& rule, const Message& request) {
  if (rule.kind != Rule::Kind::kCommand) return false;
  const auto* const writer = request.GetDescriptor()->FindFieldByName("writer");
  return writer != nullptr && request.GetReflection()->GetUInt64(request, writer) != 0;
}

}  // namespace

const Rule& RuleFor(const Descriptor* request) {
  static const auto* rules = new Rules();
  return rules->For(request);
}

const Message& StatementIn(const Message& request) {
  const auto* const statement = dynamic_cast<const v1::StatementRequest*>(&request);
  if (statement == nullptr || statement->statement_case() == v1::StatementRequest::STATEMENT_NOT_SET) return request;
  return request.GetReflection()->GetMessage(request,
                                             request.GetDescriptor()->FindFieldByNumber(statement->statement_case()));
}

std::string_view TextOfField(const Message& request, const google::protobuf::FieldDescriptor* field) {
  if (field == nullptr) return {};
  return request.GetReflection()->GetStringReference(request, field, nullptr);
}

absl::Status Authorize(const Account& account, const UserDirectory& users, const Message& request) {
  if (account.grants.AllowAll()) return absl::OkStatus();
  const Message& statement = StatementIn(request);
  const Rule& rule = RuleFor(statement.GetDescriptor());
  const Require require = [&account, &rule](const Need& need) { return account.Check(need, rule.name); };
  const std::string_view place = TextOfField(statement, rule.collection);
  if (ChangesCollectionAsWriter(rule, statement))
    TERRANE_RETURN_IF_ERROR(require(Need::On(place, action::kBlockWrites)));
  TERRANE_RETURN_IF_ERROR(require(Need::On(place, rule.actions, rule.need)));
  if (rule.kind == Rule::Kind::kCommand)
    TERRANE_RETURN_IF_ERROR(CheckCommandOnPositions(account.grants, statement, require));
  return CheckContent(account, users, statement, require);
}

}  // namespace terrane::access
