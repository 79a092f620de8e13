// Calls of the admin API, which the leader of the metadata service answers.
#pragma once

#include <memory>
#include <string_view>

#include "proxy/mongo/command.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::mongo {

// Calls the method of the admin API that takes this type of request. The call gets a request id, if it can have
// one, and is repeated when the leader changes.
Task CallAdmin(Command& command, google::protobuf::Message& request, google::protobuf::Message* response);
// The same for a step that the command's own right covers. It also runs after the command was cancelled or ran out of
// time, so it can clean up.
Task CallAdminAsProxy(Command& command, google::protobuf::Message& request, google::protobuf::Message* response);
// Cluster.Verify or Cluster.Check.
Task ListFindings(Command& command, const google::protobuf::Message& request, std::vector<std::string>* findings);

// Makes the routes of this proxy as new as those of the metadata service.
Task RefreshRoutes(Command& command);
// CallAdmin for a change of collections. The next command through this proxy sees the change.
Task ChangeCollections(Command& command, google::protobuf::Message& request, google::protobuf::Message* response);

// InvalidNamespace: applications cannot create a collection with this name.
absl::Status CheckNewName(std::string_view name);
// Creates command.collection without a shard key.
Task CreateUnsharded(Command& command);

enum class IfMissing { kFail, kCreate };
// Finds command.collection.
Task Open(Command& command, IfMissing if_missing, std::shared_ptr<const proxy::OpenCollection>* collection);
// Whether a statement that has failed with this error met a dropped collection whose name another one has now.
bool WasReplaced(Command& command, const absl::Status& error);
// Whether a write has failed because this collection is gone: it was dropped, or sharded while it was empty. Nothing of the
// write remains then, so it can begin again.
bool HasGone(const Command& command, const proxy::OpenCollection& collection, const absl::Status& error);

// Of command.collection, as far as this proxy knows it. Never null.
std::shared_ptr<const v1::CollectionOptions> KnownOptions(const Command& command);
// CommandNotSupportedOnView.
absl::Status RefuseView(const Command& command);

}  // namespace terrane::mongo
