// The gRPC service Users.
#pragma once

#include <memory>

#include "absl/status/status.h"
#include "common/base/clock.h"
#include "common/runtime/executor.h"
#include "terrane/v1/metadata_state.pb.h"

namespace grpc {
class Service;
}

namespace terrane::metadata {

class Node;

// Checks the user and stores it. `request_id` may be empty. Blocks.
absl::Status CreateUser(Node& node, const v1::User& user, const std::string& request_id, MonotonicTime deadline);
// The same for a custom role.
absl::Status ChangeRole(Node& node, const v1::RoleChange& change, const std::string& request_id,
                        MonotonicTime deadline);

// Both must outlive the service.
std::unique_ptr<grpc::Service> MakeUserService(Node* node, Executor* executor);

}  // namespace terrane::metadata
