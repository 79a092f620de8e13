// The running parts of terrane-mongod: a node and its gateway, and for --movingChunks a second shard.
#pragma once

#include <memory>
#include <optional>

#include "net/frames/sockets.h"
#include "proxy/mongo/host.h"
#include "server/mongod/chunk_mover.h"
#include "server/mongod/replica_set.h"
#include "server/mongod/settings.h"
#include "server/resting_files.h"

namespace terrane::server::mongod {

class StandIn final : public mongo::Host {
 public:
  explicit StandIn(Settings settings) : settings_(std::move(settings)) {}
  ~StandIn() override { Stop(); }

  // Takes the port for drivers. Starts no thread, and writes no file.
  absl::Status Listen();
  // REQUIRES: this process has locked the directory.
  absl::Status Start();
  // Logs the line that tools wait for.
  void Announce() const;
  // Also after Start has failed. May be called twice.
  void Stop();

  int port() const { return settings_.port; }
  node::Node& running_node() { return *node_; }

  std::string ParsedOptions() const override { return settings_.parsed; }
  bool IsInitiated() const override { return set_ && set_->IsInitiated(); }
  absl::Status Initiate(const std::vector<mongo::SetMember>& members) override { return set_->Initiate(members); }
  void AwaitEndOfRest() override { resting_->AwaitEnd(); }

 private:
  absl::Status StartNode(const Membership& membership);
  absl::Status StartSecondShard(const std::string& node_address);
  absl::Status RestrictLogins();
  void PrepareForFsyncLock();
  absl::Status StartGateway(const Membership& membership);

  Settings settings_;
  frames::OpenPort port_;
  std::unique_ptr<node::Node> node_;
  std::unique_ptr<shard::ShardServer> second_shard_;
  std::unique_ptr<mongo::Gateway> gateway_;
  std::optional<ReplicaSet> set_;
  std::optional<ChunkMover> mover_;
  std::optional<RestingFiles> resting_;
};

}  // namespace terrane::server::mongod
