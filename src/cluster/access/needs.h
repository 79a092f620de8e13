// What requests need whose rule cannot say it, because it depends on their content. Pure.
#pragma once

#include <google/protobuf/message.h>

#include <functional>
#include <string_view>

#include "cluster/access/user_directory.h"
#include "terrane/v1/documents.pb.h"

namespace terrane::access {

// Returns kPermissionDenied if the user lacks it.
using Require = std::function<absl::Status(const Need&)>;

Actions ActionsOf(const v1::BulkOperation& operation);
Actions ActionsOf(const v1::FindAndModifyRequest& request);

// For the collections that a pipeline joins, and for its target. `stages` is BSON that may be damaged.
absl::Status CheckPipeline(const Grants& grants, std::string_view collection, std::string_view stages, bool bypasses,
                           const Require& require);

// A command that drops, replaces or restricts kStreamCollection reaches the positions of all streams. So it needs the
// right to read all their scopes, unless its user may do the same to every collection.
absl::Status CheckCommandOnPositions(const Grants& grants, const google::protobuf::Message& command,
                                     const Require& require);

// Whether the account may do this to a user with this database and these roles.
bool MayManage(const Account& account, Actions actions, std::string_view database, const Roles& roles);
// The database on which the account needs rights for a role of this database, or of the cluster.
std::string_view PlaceOfRole(const Account& account, std::string_view database);

// For any request of the API, after its rule has let it pass.
absl::Status CheckContent(const Account& account, const UserDirectory& users, const google::protobuf::Message& request,
                          const Require& require);

// Whether a request that needs one of these actions changes documents, collections or indexes.
bool ChangesData(Actions actions);
// The same for a statement of the gRPC API.
bool ChangesData(const google::protobuf::Message& statement);

}  // namespace terrane::access
