#include "metadata/server/catalog_service.h"

#include "cluster/access/roles.h"
#include "common/base/random.h"
#include "common/limits/collection_name.h"
#include "metadata/catalog/collection_creation.h"
#include "metadata/health/last_backup.h"
#include "metadata/node.h"
#include "metadata/old_disk.h"
#include "metadata/server/user_service.h"
#include "net/rpc/stream.h"
#include "net/rpc/unary.h"
#include "terrane/v1/backup.stubs.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::seconds kTimeForCatalog(30);

v1::Catalog CatalogOf(const State& state) {
  v1::Catalog catalog;
  catalog.set_cluster(state.cluster());
  catalog.set_feature_level(state.feature_level());
  for (const auto& [id, entry] : state.collections()) {
    // A restore makes the entries of global indexes anew.
    if (entry.record.state() != v1::Collection::READY || entry.record.entries_of() != 0) continue;
    *catalog.add_collections() = AsInBackups(entry.record);
    for (const auto& [min, chunk] : entry.chunks) *catalog.add_chunks() = chunk;
  }
  for (const auto& [name, user] : state.users()) *catalog.add_users() = user;
  for (const auto& [name, shard] : state.shards()) catalog.add_shards(name);
  for (const auto& [name, role] : state.roles()) *catalog.add_roles() = role;
  for (const auto& [shard, loss] : state.losses()) *catalog.add_losses() = loss;
  catalog.mutable_settings()->insert(state.settings().begin(), state.settings().end());
  catalog.mutable_settings()->erase(kLastBackupSetting);
  return catalog;
}

absl::StatusOr<v1::CreateCollectionResponse> CreateWithChunks(Node& node, CollectionBackend& backend,
                                                              const v1::RestoreCollectionRequest& request,
                                                              MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(CheckCollectionName(request.name()));
  TERRANE_ASSIGN_OR_RETURN(const document::ShardKeyPattern pattern,
                           ReadShardKey(request.shard_key(), request.spread()));
  TERRANE_RETURN_IF_ERROR(node.Barrier(deadline));
  AwaitEarlierCall(node, backend, request.name(), deadline);
  v1::MetadataCommand command;
  command.set_request_id(request.request_id().empty() ? NewUniqueBytes() : request.request_id());
  v1::MetadataCommand::CreateCollection& create = *command.mutable_create_collection();
  create.set_name(request.name());
  create.set_shard_key(pattern.spec());
  if (pattern.is_spread()) TERRANE_RETURN_IF_ERROR(node.CheckLevel(kVersion03Level));
  if (request.spread() && !pattern.is_spread() && pattern.spec() != UnshardedKey())
    return InvalidArgument("spread: the shard key must be {_id: 1}, or that of a spread by a hash");
  create.set_spread(request.spread());
  create.set_step(request.step());
  for (const v1::Chunk& chunk : request.chunks()) {
    if (!create.shards().empty()) create.add_split_points(chunk.range().min());
    create.add_shards(chunk.shard());
  }
  TERRANE_ASSIGN_OR_RETURN(const v1::CommandResult result, node.Commit(std::move(command), deadline));
  return AwaitCreation(node, backend, result.collection(), "Start it, and repeat the command", deadline);
}

// A role comes after those that it includes.
absl::Status CreateMissingRoles(Node& node, const v1::RestoreUsersRequest& request, MonotonicTime deadline) {
  std::vector<v1::CustomRole> waiting(request.roles().begin(), request.roles().end());
  while (!waiting.empty()) {
    absl::Status first_error;
    const auto create = [&](const v1::CustomRole& role) {
      v1::RoleChange change;
      change.set_kind(v1::RoleChange::CREATE);
      change.set_name(role.name());
      change.set_database(role.database());
      *change.mutable_grant_privileges() = role.privileges();
      *change.mutable_grant_roles() = role.roles();
      change.set_restrictions(role.restrictions());
      const absl::Status created = ChangeRole(node, change, "", deadline);
      if (created.ok() || absl::IsAlreadyExists(created)) return true;
      first_error.Update(
          Annotate(created, "role " + access::RoleText(access::NamedRole(role.name(), role.database()))));
      return false;
    };
    if (std::erase_if(waiting, create) == 0) return first_error;
  }
  return absl::OkStatus();
}

absl::Status CreateMissingUsers(Node& node, const v1::RestoreUsersRequest& request, MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(CreateMissingRoles(node, request, deadline));
  // The first user of a cluster must be an administrator.
  for (const bool admins : {true, false}) {
    for (const v1::User& user : request.users()) {
      if (access::AdministersUsers(user.roles()) != admins) continue;
      absl::Status created = CreateUser(node, user, "", deadline);
      if (!created.ok() && !absl::IsAlreadyExists(created)) return Annotate(created, "user " + user.name());
    }
  }
  return absl::OkStatus();
}

class CatalogService final : public v1::Backups::CallbackService {
 public:
  using Context = grpc::CallbackServerContext;
  CatalogService(Node* node, CollectionBackend* backend, const OldDiskCheck* old_disk, Executor* executor)
      : node_(*node), backend_(*backend), old_disk_(*old_disk), executor_(executor) {}

  grpc::ServerUnaryReactor* GetCatalog(Context* context, const v1::GetCatalogRequest*, v1::Catalog* catalog) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) -> absl::Status {
      const MonotonicTime deadline = call.DeadlineOr(kTimeForCatalog);
      TERRANE_RETURN_IF_ERROR(node_.Barrier(deadline));
      // No backup may begin, and no recovery may end, with a catalog that a shard is about to prove old.
      TERRANE_RETURN_IF_ERROR(old_disk_.AwaitFirstRound(deadline));
      *catalog = node_.Read(CatalogOf);
      return absl::OkStatus();
    });
  }
  grpc::ServerUnaryReactor* RestoreCollection(Context* context, const v1::RestoreCollectionRequest* request,
                                              v1::CreateCollectionResponse* response) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) -> absl::Status {
      TERRANE_ASSIGN_OR_RETURN(*response,
                               CreateWithChunks(node_, backend_, *request, call.DeadlineOr(kTimeForCatalog)));
      return absl::OkStatus();
    });
  }
  grpc::ServerUnaryReactor* RestoreUsers(Context* context, const v1::RestoreUsersRequest* request,
                                         v1::RestoreUsersResponse*) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) {
      return CreateMissingUsers(node_, *request, call.DeadlineOr(kTimeForCatalog));
    });
  }
  grpc::ServerUnaryReactor* NoteBackup(Context* context, const v1::NoteBackupRequest* request,
                                       v1::NoteBackupResponse*) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) -> absl::Status {
      TERRANE_RETURN_IF_ERROR(node_.Barrier(call.DeadlineOr(kTimeForCatalog)));
      if (request->has_note()) TERRANE_RETURN_IF_ERROR(node_.CheckLevel(kVersion03Level));
      const uint32_t level = node_.Read([](const State& state) { return state.feature_level(); });
      TERRANE_ASSIGN_OR_RETURN(v1::MetadataCommand command, CommandToNote(*request, level));
      command.set_request_id(NewUniqueBytes());
      return node_.Commit(std::move(command), call.DeadlineOr(kTimeForCatalog)).status();
    });
  }
  grpc::ServerWriteReactor<v1::BackupPart>* ReadChunks(Context* context, const v1::ReadChunksRequest*) override {
    return rpc::RunStream<v1::BackupPart>(context, nullptr, [](const auto& stream) {
      stream->Finish(absl::UnimplementedError("this is a metadata node; ask a proxy"));
    });
  }

 private:
  Node& node_;
  CollectionBackend& backend_;
  const OldDiskCheck& old_disk_;
  Executor* const executor_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeCatalogService(Node* node, CollectionBackend* backend, const OldDiskCheck* old_disk,
                                                  Executor* executor) {
  return std::make_unique<CatalogService>(node, backend, old_disk, executor);
}

}  // namespace terrane::metadata
