// What requests need whose rule cannot say it, because it depends on their content. Pure.
#pragma once

#include <google/protobuf/message.h>

#include <functional>
#include <string_view>

#include "access/user_directory.h"
#include "terrane/v1/documents.pb.h"

namespace terrane::access {

// Returns kPermissionDenied if the user lacks it.
using Require = std::function<absl::Status(const Need&)>;

Actions ActionsOf(const v1::BulkOperation& operation);
Actions ActionsOf(const v1::FindAndModifyRequest& request);

// For the collections that a pipeline joins, and for its target. `stages` is BSON that may be damaged.
absl::Status CheckPipeline(const Grants& grants, std::string_view collection, std::string_view stages, bool bypasses,
                           const Require& require);

// Whether the grants allow this for all databases in which the user has a role, and so for the user.
bool MayManage(const Grants& grants, Actions actions, const Roles& roles_of_user);

// For any request of the API, after its rule has let it pass.
absl::Status CheckContent(const Account& account, const UserDirectory& users, const google::protobuf::Message& request,
                          const Require& require);

}  // namespace terrane::access
