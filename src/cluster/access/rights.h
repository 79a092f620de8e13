// Which rights each request of the gRPC API needs. Thread-safe.
#pragma once

#include <google/protobuf/message.h>

#include <string_view>

#include "cluster/access/user_directory.h"

namespace terrane::access {

// About one type of request.
struct Rule {
  enum class Kind {
    kFree,     // needs no login
    kData,     // counts against the limits
    kLook,     // shows the state of the cluster
    kCommand,  // changes the cluster, or hands out all its data; the audit log records it
  };
  std::string_view name;           // of the operation, for people and metrics
  Actions actions = action::kAll;  // needs.h may ask for more
  Need::Kind need = Need::Kind::kAll;
  Kind kind = Kind::kCommand;
  // Fields of the request; null: it has none. The actions are needed on `collection`, or else on the cluster.
  const google::protobuf::FieldDescriptor* collection = nullptr;
  const google::protobuf::FieldDescriptor* filter = nullptr;
  const google::protobuf::FieldDescriptor* sort = nullptr;
  const google::protobuf::FieldDescriptor* format = nullptr;
  const google::protobuf::FieldDescriptor* update = nullptr;
  // Although it is no query, it hands out documents or their values. So the audit log records it as an access.
  bool reads_documents = false;
};

// A request that has no rule of its own needs an administrator of the cluster, and its name is "Unknown".
const Rule& RuleFor(const google::protobuf::Descriptor* request);

// The statement of a transaction; any other request itself.
const google::protobuf::Message& StatementIn(const google::protobuf::Message& request);
// Empty if `field` is null.
std::string_view TextOfField(const google::protobuf::Message& request, const google::protobuf::FieldDescriptor* field);

// kPermissionDenied names the missing role.
absl::Status Authorize(const Account& account, const UserDirectory& users, const google::protobuf::Message& request);

}  // namespace terrane::access
