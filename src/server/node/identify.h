// Finds out what a starting node is: a member as before, one that joins or returns, or the first of a new cluster.
#pragma once

#include <chrono>
#include <string>

#include "client/client.h"
#include "server/node/node.h"
#include "server/node/node_file.h"

namespace terrane::node {

inline constexpr std::chrono::seconds kJoinTime(10);

// For a client with which this node talks to others. `endpoints` may be a list with commas.
client::Options Access(const std::string& endpoints, const rpc::TlsFiles& tls);

// Asks `contact`, a node of the cluster, what the empty node at `address` should be.
absl::StatusOr<NodeFile> AskCluster(const std::string& contact, const NodeOptions& options, const std::string& address);

// May listen at the node's address for a while; with a list of peers, until there is a cluster. kCancelled: the process
// has to stop.
absl::StatusOr<NodeFile> Identify(const NodeOptions& options, const std::string& address);

// Whether the node in this directory has heard of another member of the metadata service.
bool HasHadOtherNodes(const std::filesystem::path& directory);

// Removes files and folders of a node, with their contents.
absl::Status RemoveFrom(const std::filesystem::path& directory, const std::vector<std::string>& names);

}  // namespace terrane::node
