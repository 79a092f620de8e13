// Prepares a replica for an outage of the metadata service. It keeps the copy of the metadata up to date. While the service
// renews no leases, the leader asks the old shards of its reversible moves instead.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "common/base/mutex.h"
#include "common/runtime/cluster_name.h"
#include "common/runtime/known_endpoints.h"
#include "common/runtime/periodic.h"
#include "net/rpc/channel.h"
#include "net/rpc/leader_client.h"
#include "shard/core.h"
#include "shard/server/kept_metadata.h"

namespace terrane::shard {

class OutageGuard {
 public:
  // All arguments must outlive this object. Starts two threads.
  OutageGuard(const Core* core, const ClusterName* cluster, const KnownEndpoints* metadata, rpc::ChannelPool* pool,
              KeptMetadata* kept);
  ~OutageGuard();

 private:
  void FetchCopy();
  void AskOldShards();
  // Null after the destructor has begun.
  rpc::LeaderClient* ClientOf(const std::string& shard);

  const Core& core_;
  const ClusterName& cluster_;
  const KnownEndpoints& endpoints_;
  rpc::ChannelPool* const pool_;
  KeptMetadata& kept_;
  rpc::LeaderClient metadata_;
  bool has_complained_ = false;  // only the thread of the copy uses it
  Mutex mutex_;
  bool stops_ ABSL_GUARDED_BY(mutex_) = false;
  std::map<std::string, std::unique_ptr<rpc::LeaderClient>> old_shards_ ABSL_GUARDED_BY(mutex_);
  Periodic copies_;
  Periodic leases_;
};

}  // namespace terrane::shard
