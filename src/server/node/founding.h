// The service Founding of a node with an empty directory. The founder is the first of the sorted peers, so two commands
// `terrane init` meet there.
#pragma once

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "net/rpc/credentials.h"

namespace grpc {
class Service;
}

namespace terrane::node {

struct ListedPeer {
  enum class State { kSelf, kEmpty, kInCluster, kSilent };
  std::string address;
  State state = State::kSilent;
  absl::Status error;  // of a silent one
};

// The cluster to which the node in this directory has promised itself; empty: none.
absl::StatusOr<std::string> PromisedCluster(const std::filesystem::path& directory);

// Thread-safe.
class Founding {
 public:
  struct Options {
    std::filesystem::path directory;
    std::vector<std::string> peers;
    rpc::TlsFiles tls;
    absl::Status may_found;  // an error is the answer to Init
  };
  static absl::StatusOr<std::unique_ptr<Founding>> Open(Options options);
  virtual ~Founding() = default;

  virtual grpc::Service* service() = 0;
  // Asks each peer. The result is sorted by address.
  virtual std::vector<ListedPeer> AskPeers() = 0;
  virtual std::string promised() const = 0;
  // Whether all peers have promised, and this node has to begin that cluster.
  virtual bool founds() const = 0;
  // False: the node is promised to another cluster. After true it makes no promise.
  virtual bool Choose(const std::string& cluster) = 0;
};

}  // namespace terrane::node
