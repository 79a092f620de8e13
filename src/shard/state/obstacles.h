// What keeps a replica from using the state of its peers, after it has met an entry that it cannot apply. Pure.
//
// An index for which the replica has the wrong libraries is an obstacle until the index or its copy is dropped. An entry of
// a newer version stays one.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "common/base/ids.h"
#include "common/base/key_range.h"
#include "migration/ownership/ownership.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

class Obstacles {
 public:
  // Call it for each entry that was not applied, in order. `fits`: this process knows the entry, and has its libraries.
  // `ownership` is that before the first of them.
  void Note(const terrane::v1::ShardEntry& entry, bool fits, const Ownership& ownership);
  bool AreGone() const;

 private:
  struct Copy {
    uint64_t schema_revision = 0;
    bool fits = true;
    std::vector<KeyRange> ranges;  // that are not dropped
  };

  Copy& CopyOf(CopyId id, const Ownership& ownership);

  bool needs_newer_version_ = false;
  std::map<CopyId, Copy> copies_;
};

}  // namespace terrane::shard
