// Chooses the owners of a collection's keys among the records of all shards. Pure.
//
// A move that has not ended leaves records of the same keys on two shards. The greater token wins. With equal tokens the source
// wins, because a target that has taken a write has a greater one.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "terrane/v1/shard_log.pb.h"

namespace terrane::metadata {

struct ShardRecord {
  std::string shard;
  const v1::OwnedChunk* chunk = nullptr;
};

// A part of the keys. Without a record, no shard has its documents.
struct ChosenOwner {
  v1::KeyRange range;
  ShardRecord record;
  bool is_old_copy = false;  // the true owner is dead
};

enum class Claim {
  kNone,
  kOldCopy,  // counts only where no other record does
  kByState,  // an owner, a fenced source, or a target with the proof
};

// Returns parts that fill the key space, in order.
std::vector<ChosenOwner> ChooseOwners(const std::vector<ShardRecord>& records,
                                      const std::function<Claim(const v1::OwnedChunk&)>& claim_of);

}  // namespace terrane::metadata
