// The gRPC service Metadata, for proxies, shards and tools.
#pragma once

#include <functional>
#include <memory>
#include <string>

namespace grpc {
class Service;
}

namespace terrane::metadata {

class Node;

// Thread-safe.
class MetadataService {
 public:
  // Returns why the only replica of this shard must not serve yet, or "".
  using MustWait = std::function<std::string(const std::string& shard)>;
  // `node` must outlive this object. `must_wait` may be null.
  explicit MetadataService(Node* node, MustWait must_wait = nullptr);
  ~MetadataService();

  grpc::Service* service();
  // Ends all Watch streams. Their clients then look for another leader. New streams are accepted.
  void CutOffWatchers();
  // Call it after the server was shut down. May be called twice.
  void Stop();

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace terrane::metadata
