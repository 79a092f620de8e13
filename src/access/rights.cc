#include "access/rights.h"

#include "absl/container/flat_hash_map.h"
#include "common/status.h"
#include "document/extended_json.h"
#include "document/pipeline_target.h"
#include "document/validate.h"
#include "terrane/v1/access.pb.h"
#include "terrane/v1/backup.pb.h"
#include "terrane/v1/changes.pb.h"
#include "terrane/v1/cluster.pb.h"
#include "terrane/v1/nodes.pb.h"
#include "terrane/v1/placement.pb.h"
#include "terrane/v1/transactions.pb.h"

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
  }
  const Rule& For(const Descriptor* request) const {
    const auto found = rules_.find(request);
    return found == rules_.end() ? unknown_ : found->second;
  }

 private:
  using Kind = Rule::Kind;

  // `collection`: the name of the field that names one; empty: the request is about the cluster.
  template <typename... Requests>
  void Add(Level level, Kind kind, const std::string& collection = "") {
    for (const Descriptor* request : {Requests::descriptor()...}) {
      std::string_view name = request->name();
      name.remove_suffix(std::string_view("Request").size());
      const auto* const filter = request->FindFieldByName("filter");
      rules_[request] = {name,
                         level,
                         kind,
                         request->FindFieldByName(collection),
                         filter != nullptr ? filter : request->FindFieldByName("pipeline"),
                         request->FindFieldByName("format")};
    }
  }

  void AddDocuments() {
    Add<v1::FindRequest, v1::FindOneRequest, v1::CountRequest, v1::AggregateRequest, v1::ExplainRequest,
        v1::DistinctRequest>(Level::kRead, Kind::kData, "collection");
    Add<v1::InsertRequest, v1::UpdateRequest, v1::ReplaceRequest, v1::DeleteRequest, v1::UpdateManyRequest,
        v1::DeleteManyRequest, v1::FindAndModifyRequest, v1::BulkWriteRequest>(Level::kWrite, Kind::kData,
                                                                               "collection");
    // It waits on purpose, so it must not count as slow or as a sign of overload.
    Add<v1::ReadChangesRequest>(Level::kRead, Kind::kLook, "scope");
    // Authorize checks what they contain.
    Add<v1::StatementRequest, v1::ApplyRequest>(Level::kLogin, Kind::kData);
    // Only the client that knows the random session can end its transaction, and the limits must not keep it from that.
    Add<v1::CommitRequest, v1::AbortRequest>(Level::kLogin, Kind::kLook);
  }

  void AddCollections() {
    Add<v1::ListCollectionsRequest>(Level::kLogin, Kind::kLook);  // the answer has only what the user may read
    Add<v1::ListIndexesRequest, v1::ListChunksRequest>(Level::kRead, Kind::kLook, "collection");
    Add<v1::CreateCollectionRequest, v1::CreateUnshardedRequest, v1::DropCollectionRequest, v1::RenameCollectionRequest,
        v1::ConfigureCollectionRequest>(Level::kWrite, Kind::kCommand, "name");
    Add<v1::CreateIndexRequest, v1::DropIndexRequest>(Level::kWrite, Kind::kCommand, "collection");
    Add<v1::ShardCollectionRequest, v1::ReshardRequest, v1::SteerReshardingRequest>(Level::kAdmin, Kind::kCommand,
                                                                                    "name");
    Add<v1::SetWriteGateRequest>(Level::kAdmin, Kind::kCommand, "name");
    Add<v1::ShowReshardingRequest>(Level::kRead, Kind::kLook, "name");
    Add<v1::SplitChunkRequest, v1::CheckRequest, v1::CompactRequest>(Level::kAdmin, Kind::kCommand, "collection");
  }

  void AddCluster() {
    Add<v1::StatusRequest, v1::ListShardsRequest, v1::ListMigrationsRequest, v1::ShowMigrationRequest,
        v1::ListSettingsRequest>(Level::kRead, Kind::kLook);
    Add<v1::InspectGroupRequest>(Level::kAdmin, Kind::kLook);
    Add<v1::MoveChunkRequest, v1::DecideMigrationRequest, v1::VerifyCollectionRequest, v1::AbortMigrationRequest,
        v1::ChangeReplicaRequest, v1::StepDownRequest, v1::ChangeMetadataNodeRequest, v1::FinishUpgradeRequest,
        v1::SetSettingRequest, v1::GetCatalogRequest, v1::ReadChunksRequest, v1::RestoreCollectionRequest,
        v1::RestoreUsersRequest, v1::RecoverGroupRequest, v1::PauseMigrationRequest>(Level::kAdmin, Kind::kCommand);
  }

  void AddPlacement() {
    // Their answers show shard keys of all databases.
    Add<v1::GetPlanRequest, v1::ExplainChunkRequest, v1::ListHistoryRequest>(Level::kRead, Kind::kLook);
    Add<v1::MergeChunksRequest, v1::PinChunkRequest, v1::SetZoneRequest, v1::TagShardRequest, v1::DrainShardsRequest,
        v1::ConsolidateShardsRequest, v1::RemoveShardRequest>(Level::kAdmin, Kind::kCommand);
    Add<v1::ListNodesRequest, v1::GetNodePlanRequest, v1::ListNodeHistoryRequest>(Level::kRead, Kind::kLook);
    Add<v1::RetireNodesRequest, v1::MaintainNodeRequest>(Level::kAdmin, Kind::kCommand);
  }

  void AddAccess() {
    Add<v1::StartLoginRequest, v1::FinishLoginRequest>(Level::kFree, Kind::kLook);
    Add<v1::WhoAmIRequest, v1::ListOperationsRequest>(Level::kLogin, Kind::kLook);
    Add<v1::CancelOperationRequest>(Level::kLogin, Kind::kCommand);
    Add<v1::ListUsersRequest>(Level::kAdmin, Kind::kLook);
    Add<v1::CreateUserRequest, v1::UpdateUserRequest, v1::DropUserRequest>(Level::kAdmin, Kind::kCommand);
  }

  absl::flat_hash_map<const Descriptor*, Rule> rules_;
  const Rule unknown_{.name = "Unknown"};
};

bool ChangesOnlyOwnPassword(const v1::User& user, const v1::UpdateUserRequest& update) {
  return update.name() == user.name() && !update.revoke_all() && update.revoke().empty() && update.grant().empty();
}

// Such a request closes a database, or passes its gate. So it needs the same right as SetWriteGate.
bool ChangesCollectionAsWriter(const Rule& rule, const Message& request) {
  if (rule.kind != Rule::Kind::kCommand) return false;
  const auto* const writer = request.GetDescriptor()->FindFieldByName("writer");
  return writer != nullptr && request.GetReflection()->GetUInt64(request, writer) != 0;
}

// The other collections that a pipeline reads are in the database of its own, so only its target needs another right. A
// pipeline that cannot be read here is refused by its statement.
absl::Status CheckTarget(const v1::User& user, const v1::AggregateRequest& request) {
  std::string_view stages = request.pipeline();
  absl::StatusOr<document::Value> parsed;
  if (request.format() == v1::EXTENDED_JSON) {
    parsed = document::ValueFromJson(stages, document::JsonMode::kQuery);
    if (!parsed.ok() || parsed->type() != document::Type::kArray) return absl::OkStatus();
    stages = parsed->view().AsDocument();
  }
  if (!document::ValidateStructure(stages).ok()) return absl::OkStatus();
  const std::optional<document::Field> stage = document::WritingStage(stages);
  if (!stage) return absl::OkStatus();
  const absl::StatusOr<document::PipelineTarget> target = document::TargetOf(*stage);
  if (!target.ok()) return absl::OkStatus();
  const std::string name = target->FullName(request.collection());
  return CheckRight(user, {Level::kWrite, DatabaseIn(name)}, stage->name);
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

absl::Status Authorize(const v1::User& user, const Message& request) {
  if (IsClusterAdmin(user.roles())) return absl::OkStatus();
  const Message& statement = StatementIn(request);
  const Rule& rule = RuleFor(statement.GetDescriptor());
  if (const auto* const apply = dynamic_cast<const v1::ApplyRequest*>(&request)) {
    for (const v1::ApplyOperation& operation : apply->operations())
      TERRANE_RETURN_IF_ERROR(CheckRight(user, {Level::kWrite, DatabaseIn(operation.collection())}, rule.name));
  } else if (const auto* const rename = dynamic_cast<const v1::RenameCollectionRequest*>(&request)) {
    const Level level = rename->writer() != 0 ? Level::kAdmin : Level::kWrite;
    TERRANE_RETURN_IF_ERROR(CheckRight(user, {level, DatabaseIn(rename->to())}, rule.name));
  } else if (const auto* const aggregate = dynamic_cast<const v1::AggregateRequest*>(&statement)) {
    TERRANE_RETURN_IF_ERROR(CheckTarget(user, *aggregate));
  } else if (const auto* const update = dynamic_cast<const v1::UpdateUserRequest*>(&request)) {
    if (ChangesOnlyOwnPassword(user, *update)) return absl::OkStatus();
  }
  const Level level = ChangesCollectionAsWriter(rule, statement) ? Level::kAdmin : rule.level;
  return CheckRight(user, {level, DatabaseIn(TextOfField(statement, rule.collection))}, rule.name);
}

}  // namespace terrane::access
