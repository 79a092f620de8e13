#include "metadata/server/user_service.h"

#include "access/passwords.h"
#include "access/roles.h"
#include "common/random.h"
#include "metadata/node.h"
#include "rpc/scram.h"
#include "rpc/unary.h"
#include "terrane/v1/access.grpc.pb.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::seconds kTimeForUsers(30);

absl::Status CommitChangeOfUser(Node& node, v1::MetadataCommand command, const std::string& request_id,
                                MonotonicTime deadline) {
  command.set_request_id(request_id.empty() ? NewUniqueBytes() : request_id);
  return node.Commit(std::move(command), deadline).status();
}

absl::StatusOr<v1::PasswordKeys> KeysOfCredentials(const v1::ScramCredentials& credentials) {
  if (credentials.salt().size() != access::kSaltBytes)
    return InvalidArgument("credentials.salt must have ", access::kSaltBytes, " bytes, not ",
                           credentials.salt().size());
  if (credentials.iterations() < rpc::kLeastScramIterations || credentials.iterations() > rpc::kMostScramIterations) {
    return InvalidArgument("credentials.iterations must be from ", rpc::kLeastScramIterations, " to ",
                           rpc::kMostScramIterations, ", not ", credentials.iterations());
  }
  for (const auto& [field, bytes] : {std::pair("stored_key", credentials.stored_key().size()),
                                     std::pair("server_key", credentials.server_key().size())}) {
    if (bytes != rpc::kScramKeyBytes)
      return InvalidArgument("credentials.", field, " must have ", rpc::kScramKeyBytes, " bytes, not ", bytes);
  }
  v1::PasswordKeys keys;
  keys.set_salt(credentials.salt());
  keys.set_iterations(credentials.iterations());
  keys.set_stored_key(credentials.stored_key());
  keys.set_server_key(credentials.server_key());
  return keys;
}

// Sets none if the request has neither a password nor credentials.
template <typename Request, typename Target>
absl::Status SetKeysOfUser(const Request& request, Target* target) {
  if (request.has_credentials()) {
    if (!request.password().empty()) return InvalidArgument("give either password or credentials, not both");
    TERRANE_ASSIGN_OR_RETURN(*target->mutable_keys(), KeysOfCredentials(request.credentials()));
  } else if (!request.password().empty()) {
    TERRANE_ASSIGN_OR_RETURN(*target->mutable_keys(), access::MakePasswordKeys(request.password()));
  }
  return absl::OkStatus();
}

class UserService final : public v1::Users::CallbackService {
 public:
  using Context = grpc::CallbackServerContext;
  UserService(Node* node, Executor* executor) : node_(*node), executor_(executor) {}

  grpc::ServerUnaryReactor* Create(Context* context, const v1::CreateUserRequest* request,
                                   v1::UserChangeResponse*) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) -> absl::Status {
      v1::User user;
      user.set_name(request->name());
      *user.mutable_roles() = request->roles();
      TERRANE_RETURN_IF_ERROR(SetKeysOfUser(*request, &user));
      return CreateUser(node_, user, request->request_id(), call.DeadlineOr(kTimeForUsers));
    });
  }

  grpc::ServerUnaryReactor* Update(Context* context, const v1::UpdateUserRequest* request,
                                   v1::UserChangeResponse*) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) -> absl::Status {
      TERRANE_RETURN_IF_ERROR(access::CheckUserName(request->name()));
      TERRANE_RETURN_IF_ERROR(access::CheckRoles(request->grant()));
      TERRANE_RETURN_IF_ERROR(access::CheckRoles(request->revoke()));
      v1::MetadataCommand command;
      v1::MetadataCommand::UpdateUser& update = *command.mutable_update_user();
      update.set_name(request->name());
      update.set_revoke_all(request->revoke_all());
      *update.mutable_revoke() = request->revoke();
      *update.mutable_grant() = request->grant();
      TERRANE_RETURN_IF_ERROR(SetKeysOfUser(*request, &update));
      return CommitChangeOfUser(node_, std::move(command), request->request_id(), call.DeadlineOr(kTimeForUsers));
    });
  }

  grpc::ServerUnaryReactor* Drop(Context* context, const v1::DropUserRequest* request,
                                 v1::UserChangeResponse*) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) -> absl::Status {
      TERRANE_RETURN_IF_ERROR(access::CheckUserName(request->name()));
      v1::MetadataCommand command;
      command.mutable_drop_user()->set_name(request->name());
      return CommitChangeOfUser(node_, std::move(command), request->request_id(), call.DeadlineOr(kTimeForUsers));
    });
  }

  grpc::ServerUnaryReactor* List(Context* context, const v1::ListUsersRequest*,
                                 v1::ListUsersResponse* response) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) -> absl::Status {
      TERRANE_RETURN_IF_ERROR(node_.Barrier(call.DeadlineOr(kTimeForUsers)));
      node_.Read([&](const State& state) {
        for (const auto& [name, user] : state.users()) {
          v1::UserInfo& info = *response->add_users();
          info.set_name(name);
          *info.mutable_roles() = user.roles();
          info.set_has_password(user.has_keys());
        }
      });
      return absl::OkStatus();
    });
  }

  grpc::ServerUnaryReactor* ChangeRole(Context* context, const v1::ChangeRoleRequest* request,
                                       v1::UserChangeResponse*) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) {
      return metadata::ChangeRole(node_, request->change(), request->request_id(), call.DeadlineOr(kTimeForUsers));
    });
  }

  grpc::ServerUnaryReactor* ListRoles(Context* context, const v1::ListRolesRequest*,
                                      v1::ListRolesResponse* response) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) -> absl::Status {
      TERRANE_RETURN_IF_ERROR(node_.Barrier(call.DeadlineOr(kTimeForUsers)));
      node_.Read([&](const State& state) {
        for (const auto& [name, role] : state.roles()) *response->add_roles() = role;
      });
      return absl::OkStatus();
    });
  }

 private:
  Node& node_;
  Executor* const executor_;
};

}  // namespace

absl::Status CreateUser(Node& node, const v1::User& user, const std::string& request_id, MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(access::CheckUserName(user.name()));
  TERRANE_RETURN_IF_ERROR(access::CheckRoles(user.roles()));
  if (user.has_keys()) TERRANE_RETURN_IF_ERROR(access::CheckPasswordKeys(user.keys()));
  v1::MetadataCommand command;
  *command.mutable_create_user()->mutable_user() = user;
  return CommitChangeOfUser(node, std::move(command), request_id, deadline);
}

absl::Status ChangeRole(Node& node, const v1::RoleChange& change, const std::string& request_id,
                        MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(access::CheckRoleChange(change));
  v1::MetadataCommand command;
  *command.mutable_change_role() = change;
  return CommitChangeOfUser(node, std::move(command), request_id, deadline);
}

std::unique_ptr<grpc::Service> MakeUserService(Node* node, Executor* executor) {
  return std::make_unique<UserService>(node, executor);
}

}  // namespace terrane::metadata
