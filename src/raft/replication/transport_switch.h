// Lets several groups of one process, such as a shard and the metadata service, share one address: passes what peers send
// to the group that they name.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

namespace grpc {
class Service;
}

namespace terrane::replication {

class PeerService;

// A member of another cluster has addressed this process as a replica of its group.
struct ForeignCall {
  std::string cluster;
  uint64_t to = 0;      // the number of that replica
  std::string address;  // of the caller; empty: its version does not say it
};

// Thread-safe. Must outlive the server. A group's transport must live until Remove, or as long as the server runs.
class TransportSwitch {
 public:
  TransportSwitch();
  ~TransportSwitch();

  // The service RaftTransport for all groups.
  grpc::Service* service();
  // Refuses what other clusters send, and reports it. `on_foreign` must not block. Call it before the server starts.
  void Expect(std::string cluster, std::function<void(const ForeignCall&)> on_foreign);
  // Called by a transport that has this object in its options.
  void Add(const std::string& group, PeerService* service);
  // Cancels the calls for the group, and returns when they have ended. Stop its log first.
  void Remove(const std::string& group);

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace terrane::replication
