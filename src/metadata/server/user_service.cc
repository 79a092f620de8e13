#include "metadata/server/user_service.h"

#include "cluster/access/login_mode.h"
#include "cluster/access/passwords.h"
#include "cluster/access/restrictions.h"
#include "cluster/access/roles.h"
#include "cluster/access/user_names.h"
#include "common/base/random.h"
#include "document/validate.h"
#include "metadata/node.h"
#include "net/rpc/unary.h"
#include "terrane/v1/access.stubs.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::seconds kTimeForUsers(30);
constexpr size_t kMostCustomDataBytes = size_t{16} << 10;  // each change sends all users to all proxies

absl::Status CommitChangeOfUser(Node& node, v1::MetadataCommand command, const std::string& request_id,
                                MonotonicTime deadline) {
  command.set_request_id(request_id.empty() ? NewUniqueBytes() : request_id);
  return node.Commit(std::move(command), deadline).status();
}

// For a user, or a change of one.
template <typename User>
absl::Status CheckPartsOfUser(const User& user) {
  TERRANE_RETURN_IF_ERROR(access::CheckUserName(user.name()));
  TERRANE_RETURN_IF_ERROR(access::CheckDatabaseOfUser(user.database()));
  if (const absl::Status bad = access::CheckPasswordKeys(user.keys(), access::kScramSha256);
      user.has_keys() && !bad.ok())
    return InvalidArgument("credentials.", MessageOf(bad));
  if (const absl::Status bad = access::CheckPasswordKeys(user.sha1_keys(), access::kScramSha1);
      user.has_sha1_keys() && !bad.ok())
    return InvalidArgument("sha1_credentials.", MessageOf(bad));
  TERRANE_RETURN_IF_ERROR(access::Restrictions().Add(user.restrictions()));
  if (user.custom_data().size() > kMostCustomDataBytes)
    return InvalidArgument("the custom data of a user may have up to ", kMostCustomDataBytes, " bytes");
  return user.custom_data().empty() ? absl::OkStatus()
                                    : Annotate(document::ValidateStructure(user.custom_data()), "custom_data");
}

bool AllowsSha1(Node& node) {
  return node.Read([](const State& state) { return state.Setting(access::kSha1Setting) == "on"; });
}

// Copies what the requests to create and to update a user have in common, with keys in the place of the password.
template <typename Request, typename Target>
absl::Status SetPartsOfUser(Node& node, const Request& request, Target* target) {
  target->set_name(access::FullUserName(request.name(), request.database()));
  target->set_database(request.database());
  target->set_custom_data(request.custom_data());
  target->set_restrictions(request.restrictions());
  if (request.has_credentials()) access::CopyKeys(request.credentials(), target->mutable_keys());
  if (request.has_sha1_credentials()) access::CopyKeys(request.sha1_credentials(), target->mutable_sha1_keys());
  if (request.password().empty()) return absl::OkStatus();
  if (target->has_keys() || target->has_sha1_keys())
    return InvalidArgument("give either password or credentials, not both");
  const v1::ScramChoice choice = AllowsSha1(node) ? request.mechanisms() : v1::ONLY_SCRAM_SHA_256;
  if (choice != v1::ONLY_SCRAM_SHA_1) {
    TERRANE_ASSIGN_OR_RETURN(*target->mutable_keys(), access::MakePasswordKeys(request.password()));
  }
  if (choice == v1::ONLY_SCRAM_SHA_256) return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(const std::string digest, access::DigestForSha1(request.name(), request.password()));
  *target->mutable_sha1_keys() = access::MakeSha1Keys(digest);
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
      *user.mutable_roles() = request->roles();
      TERRANE_RETURN_IF_ERROR(SetPartsOfUser(node_, *request, &user));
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
      update.set_needs_no_admin(node_.options().users_like_mongod);
      update.set_revoke_all(request->revoke_all());
      update.set_may_lack_roles(request->may_lack_roles());
      *update.mutable_revoke() = request->revoke();
      *update.mutable_grant() = request->grant();
      TERRANE_RETURN_IF_ERROR(SetPartsOfUser(node_, *request, &update));
      TERRANE_RETURN_IF_ERROR(CheckPartsOfUser(update));
      if (!update.has_keys() && !update.has_sha1_keys()) update.set_mechanisms(request->mechanisms());
      if (update.mechanisms() == v1::ONLY_SCRAM_SHA_1 && !AllowsSha1(node_))
        return InvalidArgument("mechanisms: the user could not log in, because ", access::kSha1Setting, " is off");
      return CommitChangeOfUser(node_, std::move(command), request->request_id(), call.DeadlineOr(kTimeForUsers));
    });
  }

  grpc::ServerUnaryReactor* Drop(Context* context, const v1::DropUserRequest* request,
                                 v1::UserChangeResponse*) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) -> absl::Status {
      TERRANE_RETURN_IF_ERROR(access::CheckUserName(request->name()));
      v1::MetadataCommand command;
      command.mutable_drop_user()->set_name(access::FullUserName(request->name(), request->database()));
      TERRANE_RETURN_IF_ERROR(access::CheckDatabaseOfUser(request->database()));
      command.mutable_drop_user()->set_database(request->database());
      command.mutable_drop_user()->set_needs_no_admin(node_.options().users_like_mongod);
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
          info.set_name(access::ShortUserName(user));
          info.set_database(user.database());
          *info.mutable_roles() = user.roles();
          info.set_has_password(access::HasPassword(user));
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
  TERRANE_RETURN_IF_ERROR(CheckPartsOfUser(user));
  TERRANE_RETURN_IF_ERROR(access::CheckUserName(access::ShortUserName(user)));
  if (user.name() != access::FullUserName(access::ShortUserName(user), user.database()))
    return InvalidArgument("the name of a user with a database must end in @", user.database());
  TERRANE_RETURN_IF_ERROR(access::CheckRoles(user.roles()));
  v1::MetadataCommand command;
  command.mutable_create_user()->set_needs_no_admin(node.options().users_like_mongod);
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
