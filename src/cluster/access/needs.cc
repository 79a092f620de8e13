#include "cluster/access/needs.h"

#include <algorithm>
#include <string>

#include "cluster/access/mongo_roles.h"
#include "cluster/access/rights.h"
#include "common/base/status.h"
#include "common/limits/stream_collection.h"
#include "document/extended_json.h"
#include "document/pipeline/pipeline.h"
#include "document/pipeline_target.h"
#include "document/validate.h"
#include "terrane/v1/access.pb.h"
#include "terrane/v1/backup.pb.h"
#include "terrane/v1/backup_jobs.pb.h"
#include "terrane/v1/cluster.pb.h"
#include "terrane/v1/placement.pb.h"
#include "terrane/v1/transactions.pb.h"

namespace terrane::access {
namespace {

using google::protobuf::Message;

Actions If(bool condition, Actions actions) {
  return condition ? actions : 0;
}

// Tools send an empty list with each new user or role.
bool Restricts(std::string_view restrictions) {
  constexpr size_t kBytesOfEmptyList = 5;
  return restrictions.size() > kBytesOfEmptyList;
}

// Empty if it is no array. The statement then refuses it.
std::string StagesOfJson(std::string_view json) {
  const absl::StatusOr<document::Value> parsed = document::ValueFromJson(json, document::JsonMode::kQuery);
  return parsed.ok() && parsed->type() == document::Type::kArray ? std::string(parsed->view().AsDocument()) : "";
}

absl::Status CheckJoins(const Grants& grants, std::string_view database, std::string_view stages,
                        const Require& require) {
  if (grants.Allow({action::kFind, database})) return absl::OkStatus();
  const std::string bound = WithUserRoles(stages);
  TERRANE_ASSIGN_OR_RETURN(const query::Pipeline pipeline, query::Pipeline::Parse(bound, /*now_ms=*/1));
  for (const std::string& other : pipeline.OtherCollections())
    TERRANE_RETURN_IF_ERROR(require({action::kFind, database, other}));
  return absl::OkStatus();
}

// Where the account needs rights to manage a user. A user of the cluster also needs them wherever the other one has a role.
std::vector<std::string_view> PlacesOfUser(const Account& account, std::string_view database, const Roles& roles) {
  if (RoleRightsOf(account.user) == RoleRights::kOfMongo) return {PlaceOfRole(account, database)};
  std::vector<std::string_view> places;
  if (!database.empty() || roles.empty()) places.push_back(database);
  for (const v1::UserRole& role : roles) places.emplace_back(role.database());
  return places;
}

class ContentCheck {
 public:
  ContentCheck(const Account& account, const UserDirectory& users, const Require& require)
      : account_(account), users_(users), require_(require) {}

  template <typename... Requests>
  absl::Status ForOneOf(const Message& request) const {
    absl::Status status;
    (void)((request.GetDescriptor() == Requests::descriptor() &&
            (status = For(static_cast<const Requests&>(request)), true)) ||
           ...);
    return status;
  }

 private:
  absl::Status On(std::string_view place, Actions actions) const { return require_(Need::On(place, actions)); }
  absl::Status OnEachRole(const Roles& roles, Actions actions) const {
    for (const v1::UserRole& role : roles) TERRANE_RETURN_IF_ERROR(On(PlaceOfRole(account_, role.database()), actions));
    return absl::OkStatus();
  }
  absl::Status OnUser(std::string_view database, const Roles& roles, Actions actions) const {
    for (const std::string_view place : PlacesOfUser(account_, database, roles))
      TERRANE_RETURN_IF_ERROR(require_({actions, place}));
    return absl::OkStatus();
  }
  // Only with a database if there is no such user.
  template <typename Request>
  v1::User UserIn(const Request& request) const {
    const SharedAccount other = request.has_database() ? users_.Find(FullUserName(request.name(), request.database()))
                                                       : users_.Resolve(request.name());
    if (other != nullptr) return other->user;
    v1::User missing;
    missing.set_database(request.database());
    return missing;
  }

  absl::Status For(const v1::InsertRequest& request) const {
    return On(request.collection(), If(request.bypass_validator(), action::kBypassValidation));
  }
  template <typename Request>
  requires requires(const Request& request) { request.upsert(); }
  absl::Status For(const Request& request) const {
    return On(request.collection(), If(request.upsert(), action::kInsert));
  }
  absl::Status For(const v1::FindAndModifyRequest& request) const {
    return On(request.collection(), ActionsOf(request));
  }
  absl::Status For(const v1::BulkWriteRequest& request) const {
    Actions actions = If(request.bypass_validator(), action::kBypassValidation);
    for (const v1::BulkOperation& operation : request.operations()) actions |= ActionsOf(operation);
    return On(request.collection(), actions);
  }
  absl::Status For(const v1::ApplyRequest& request) const {
    for (const v1::ApplyOperation& operation : request.operations())
      TERRANE_RETURN_IF_ERROR(On(operation.collection(), ActionsOf(operation.operation())));
    return absl::OkStatus();
  }
  absl::Status ForPipeline(std::string_view collection, bool json, const std::string& pipeline) const {
    const std::string stages = json ? StagesOfJson(pipeline) : "";
    return CheckPipeline(account_.grants, collection, json ? stages : pipeline, false, require_);
  }
  absl::Status For(const v1::AggregateRequest& request) const {
    return ForPipeline(request.collection(), request.format() == v1::EXTENDED_JSON, request.pipeline());
  }
  // Its statement may have a format and a collection of its own. Nothing is written, so only the joins count.
  absl::Status For(const v1::ExplainRequest& request) const {
    if (!request.has_aggregate()) return absl::OkStatus();
    const std::string& pipeline = request.aggregate().pipeline();
    const std::string stages = document::ValidateStructure(pipeline).ok() ? pipeline : StagesOfJson(pipeline);
    return CheckJoins(account_.grants, DatabaseIn(request.collection()), stages, require_);
  }

  // No user may read through a view or under a new name what was not readable before.
  bool MayFind(std::string_view collection) const { return account_.grants.Allow(Need::On(collection, action::kFind)); }
  absl::Status For(const v1::ConfigureCollectionRequest& request) const {
    TERRANE_RETURN_IF_ERROR(On(request.name(), request.create() ? action::kCreateCollection : action::kCollMod));
    const v1::CollectionOptions& options = request.options();
    if ((!options.has_view_on() && !options.has_pipeline()) || !MayFind(request.name())) return absl::OkStatus();
    // What the request leaves out stays as it is, and is not known here.
    const bool is_whole = options.has_view_on() && (options.has_pipeline() || request.create());
    const std::string_view database = DatabaseIn(request.name());
    TERRANE_RETURN_IF_ERROR(require_({action::kFind, database, is_whole ? options.view_on() : std::string_view()}));
    const std::string& pipeline = options.pipeline();
    if (pipeline.empty()) return absl::OkStatus();
    const std::string stages = document::ValidateStructure(pipeline).ok() ? pipeline : StagesOfJson(pipeline);
    return CheckJoins(account_.grants, database, stages, require_);
  }
  absl::Status For(const v1::RenameCollectionRequest& request) const {
    const Actions on_target =
        If(request.replace(), action::kDropCollection) | If(request.writer() != 0, action::kBlockWrites);
    const std::string_view database = DatabaseIn(request.name());
    if (database == DatabaseIn(request.to()) && account_.grants.Allow({action::kRenameCollection, database})) {
      TERRANE_RETURN_IF_ERROR(On(request.name(), If(MayFind(request.to()), action::kFind)));
      return On(request.to(), on_target);
    }
    TERRANE_RETURN_IF_ERROR(On(request.name(), action::kFind | action::kDropCollection));
    return On(request.to(), on_target | action::kInsert | action::kCreateIndex);
  }

  absl::Status For(const v1::CreateUserRequest& request) const {
    TERRANE_RETURN_IF_ERROR(
        OnUser(request.database(), request.roles(),
               action::kCreateUser | If(Restricts(request.restrictions()), action::kSetRestriction)));
    return OnEachRole(request.roles(), action::kGrantRole);
  }
  absl::Status For(const v1::UpdateUserRequest& request) const {
    const bool changes_roles = request.revoke_all() || !request.revoke().empty() || !request.grant().empty();
    const bool changes_data = !request.custom_data().empty();
    const bool changes_password = !request.password().empty() || request.has_credentials() ||
                                  request.has_sha1_credentials() || request.mechanisms() != v1::EACH_ALLOWED_SCRAM ||
                                  (!changes_roles && !changes_data && request.restrictions().empty());
    const v1::User user = UserIn(request);
    const Actions own =
        user.name().empty() || user.name() != account_.user.name()
            ? 0
            : account_.grants.On(user.database()) | If(user.database().empty(), action::kChangeOwnPassword);
    const Actions actions = If(changes_password && (own & action::kChangeOwnPassword) == 0, action::kChangePassword) |
                            If(changes_data && (own & action::kChangeOwnCustomData) == 0, action::kChangeCustomData) |
                            If(request.revoke_all(), action::kRevokeRole) |
                            If(!request.restrictions().empty(), action::kSetRestriction);
    TERRANE_RETURN_IF_ERROR(OnUser(user.database(), user.roles(), actions));
    if (request.revoke_all()) TERRANE_RETURN_IF_ERROR(OnEachRole(user.roles(), action::kRevokeRole));
    TERRANE_RETURN_IF_ERROR(OnEachRole(request.revoke(), action::kRevokeRole));
    return OnEachRole(request.grant(), action::kGrantRole);
  }
  absl::Status For(const v1::DropUserRequest& request) const {
    const v1::User user = UserIn(request);
    return OnUser(user.database(), user.roles(), action::kDropUser);
  }
  // The metadata service keeps a role within its database.
  absl::Status For(const v1::ChangeRoleRequest& request) const {
    const v1::RoleChange& change = request.change();
    const bool grants = !change.grant_privileges().empty() || !change.grant_roles().empty();
    const bool revokes = change.revoke_all_privileges() || change.revoke_all_roles() ||
                         !change.revoke_privileges().empty() || !change.revoke_roles().empty();
    const bool restricts =
        change.kind() == v1::RoleChange::CREATE ? Restricts(change.restrictions()) : !change.restrictions().empty();
    return require_({If(restricts, action::kSetRestriction) |
                         If(change.kind() == v1::RoleChange::CREATE, action::kCreateRole) |
                         If(change.kind() == v1::RoleChange::DROP, action::kDropRole) |
                         If(grants || change.kind() == v1::RoleChange::UPDATE, action::kGrantRole) |
                         If(revokes, action::kRevokeRole),
                     PlaceOfRole(account_, change.database())});
  }

  const Account& account_;
  const UserDirectory& users_;
  const Require& require_;
};

}  // namespace

Actions ActionsOf(const v1::BulkOperation& operation) {
  if (operation.has_remove()) return action::kRemove;
  if (!operation.has_update() && !operation.has_replace()) return action::kInsert;
  return action::kUpdate | If(operation.update().upsert() || operation.replace().upsert(), action::kInsert);
}

Actions ActionsOf(const v1::FindAndModifyRequest& request) {
  return action::kFind | (request.has_remove() ? action::kRemove : action::kUpdate) |
         If(request.upsert(), action::kInsert);
}

absl::Status CheckPipeline(const Grants& grants, std::string_view collection, std::string_view stages, bool bypasses,
                           const Require& require) {
  if (grants.AllowAll() || !document::ValidateStructure(stages).ok()) return absl::OkStatus();
  TERRANE_RETURN_IF_ERROR(CheckJoins(grants, DatabaseIn(collection), stages, require));
  const std::optional<document::Field> stage = document::WritingStage(stages);
  if (!stage) return absl::OkStatus();
  const absl::StatusOr<document::PipelineTarget> target = document::TargetOf(*stage);
  if (!target.ok()) return absl::OkStatus();
  const Actions writes = action::kInsert | (stage->name == "$out" ? action::kRemove : action::kUpdate);
  const std::string name = target->FullName(collection);
  if (stage->name == "$out" && name == kStreamCollection) TERRANE_RETURN_IF_ERROR(require({action::kFind}));
  return require(Need::On(name, writes | If(bypasses, action::kBypassValidation)));
}

absl::Status CheckCommandOnPositions(const Grants& grants, const Message& command, const Require& require) {
  const auto* const type = command.GetDescriptor();
  const Rule& rule = RuleFor(type);
  const auto* const rename = dynamic_cast<const v1::RenameCollectionRequest*>(&command);
  const bool reaches_them = TextOfField(command, rule.collection) == kStreamCollection ||
                            (rename != nullptr && rename->to() == kStreamCollection);
  const bool spares_them = type == v1::CreateUnshardedRequest::descriptor() ||
                           type == v1::DropIndexRequest::descriptor() || type == v1::CheckRequest::descriptor() ||
                           type == v1::CompactRequest::descriptor();
  if (!reaches_them || spares_them || grants.Allow({action::kFind}) || grants.Allow({rule.actions, "", "", rule.need}))
    return absl::OkStatus();
  return require({action::kFind});
}

std::string_view PlaceOfRole(const Account& account, std::string_view database) {
  return database.empty() && RoleRightsOf(account.user) == RoleRights::kOfMongo ? kAdminDatabase : database;
}

bool MayManage(const Account& account, Actions actions, std::string_view database, const Roles& roles) {
  return std::ranges::all_of(PlacesOfUser(account, database, roles), [&](std::string_view place) {
    return account.grants.Allow({actions, place});
  });
}

absl::Status CheckContent(const Account& account, const UserDirectory& users, const Message& request,
                          const Require& require) {
  return ContentCheck(account, users, require)
      .ForOneOf<v1::InsertRequest, v1::UpdateRequest, v1::ReplaceRequest, v1::UpdateManyRequest,
                v1::FindAndModifyRequest, v1::BulkWriteRequest, v1::ApplyRequest, v1::AggregateRequest,
                v1::ExplainRequest, v1::ConfigureCollectionRequest, v1::RenameCollectionRequest, v1::CreateUserRequest,
                v1::UpdateUserRequest, v1::DropUserRequest, v1::ChangeRoleRequest>(request);
}

bool ChangesData(Actions actions) {
  constexpr Actions kChanges = action::kWrites | action::kCreateCollection | action::kDropCollection |
                               action::kDropDatabase | action::kRenameCollection | action::kCollMod |
                               action::kCreateIndex | action::kDropIndex | action::kConvertToCapped;
  return actions != action::kAll && (actions & kChanges) != 0;
}

bool ChangesData(const Message& statement) {
  if (const auto* const aggregate = dynamic_cast<const v1::AggregateRequest*>(&statement)) {
    const std::string stages =
        aggregate->format() == v1::EXTENDED_JSON ? StagesOfJson(aggregate->pipeline()) : aggregate->pipeline();
    return document::ValidateStructure(stages).ok() && document::WritingStage(stages).has_value();
  }
  if (const auto* const spread = dynamic_cast<const v1::SpreadCollectionRequest*>(&statement))
    return !spread->dry_run();
  const auto* const type = statement.GetDescriptor();
  return type == v1::CommitRequest::descriptor() || type == v1::ApplyRequest::descriptor() ||
         type == v1::RestoreCollectionRequest::descriptor() || type == v1::LoadChunksRequest::descriptor() ||
         type == v1::ShardCollectionRequest::descriptor() || type == v1::ReshardRequest::descriptor() ||
         ChangesData(RuleFor(type).actions);
}

}  // namespace terrane::access
