// A shard's calls to other shards, about transactions. The metadata service tells where they are.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "net/rpc/channel.h"
#include "shard/metadata_link.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::rpc {
class LeaderClient;
}

namespace terrane::shard {

// Thread-safe. Each call blocks for at most a second or two.
class OtherShards {
 public:
  // Both must outlive this object.
  OtherShards(MetadataLink* metadata, rpc::ChannelPool* pool);
  ~OtherShards();

  absl::StatusOr<terrane::v1::FindShardResponse> Find(const terrane::v1::FindShardRequest& request);
  absl::StatusOr<terrane::v1::AskOutcomeResponse> AskOutcome(const terrane::v1::FindShardResponse& owner,
                                                             const terrane::v1::AskOutcomeRequest& request);
  // A removed shard holds nothing.
  absl::StatusOr<terrane::v1::ListPreparedResponse> ListPrepared(const std::string& shard);
  absl::StatusOr<terrane::v1::ChunkHistory> ReadHistory(const std::string& shard,
                                                        const terrane::v1::ReadHistoryRequest& request);
  absl::StatusOr<terrane::v1::ChunkHistory> ReadHistoryOfReplica(const std::string& shard, const std::string& endpoint,
                                                                 const terrane::v1::ReadHistoryRequest& request);
  // Ends running and later calls soon, also those of the MetadataLink.
  void Cancel();

 private:
  absl::StatusOr<terrane::v1::FindShardResponse> FindByName(const std::string& shard);
  template <typename Response, typename Request, typename Method>
  absl::StatusOr<Response> Call(const terrane::v1::FindShardResponse& shard, Method method, const Request& request,
                                const std::string& replica = "");

  MetadataLink& metadata_;
  rpc::ChannelPool* const pool_;
  Mutex mutex_;
  // By shard, and by endpoint if it is for one replica. A client is never removed.
  std::map<std::string, std::unique_ptr<rpc::LeaderClient>> clients_ ABSL_GUARDED_BY(mutex_);
  bool cancelled_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace terrane::shard
