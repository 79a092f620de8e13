// Asks replicas for their own view (RaftTransport.Describe), which needs no leader.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "net/rpc/channel.h"
#include "terrane/v1/raft.pb.h"

namespace terrane::health {

struct AskedMember {
  std::string shard;  // empty: the metadata service
  std::string endpoint;
  std::optional<v1::LogReport> report;  // nullopt: no answer
};

// Each one costs a connection, so callers ask no more.
inline constexpr size_t kMostAskedMembers = 600;

// Asks all at once, and fills in their reports. Blocks for at most `limit`.
void AskMembers(rpc::ChannelPool* pool, std::chrono::milliseconds limit, std::vector<AskedMember>* members);

}  // namespace terrane::health
