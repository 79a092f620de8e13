// Makes sure that a snapshot has every write that was acknowledged before its transaction began, whatever the clocks say.
//
// The proxy first asks all shards up to which time they have written (shard_times.h), and the snapshot is no earlier. A shard
// that has not answered tells its time when the transaction first needs it. If that is later, the transaction begins again.
// Pure.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "cluster/routing/chunk_map.h"

namespace terrane::proxy {

// The answers to questions that were sent after the transaction began.
struct TimesOfShards {
  std::shared_ptr<const routing::ChunkMap> map;  // from before the questions
  std::map<std::string, uint64_t> written_until;
};

class Freshness {
 public:
  explicit Freshness(std::shared_ptr<const TimesOfShards> times) : times_(std::move(times)) {}

  uint64_t LeastTime() const;
  // Whether a statement has missed no such write. Its shard has read at `time`, and has answered `written_until`.
  bool Holds(const routing::ChunkMap& map, CollectionId collection, const std::string& shard, uint64_t written_until,
             uint64_t time);

 private:
  bool IsCovered(const std::string& shard, uint64_t time) const;

  std::shared_ptr<const TimesOfShards> times_;
  std::set<std::string> covered_later_;
};

}  // namespace terrane::proxy
