// The oplog entry of a transaction has a part for each chunk that it has changed. Pure.
#pragma once

#include <cstdint>

#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

// Turns the parts for this copy into plain changes of the entry, and removes the other parts. Returns whether the entry
// concerns the copy.
inline bool KeepOnlyCopy(uint32_t copy, terrane::v1::OplogEntry* entry) {
  for (terrane::v1::WriteEntry& part : *entry->mutable_parts()) {
    if (part.copy_id() != copy) continue;
    entry->set_collection_id(part.collection_id());
    entry->set_copy_id(copy);
    for (terrane::v1::Change& change : *part.mutable_changes()) entry->add_changes()->Swap(&change);
  }
  entry->clear_parts();
  return entry->copy_id() == copy;
}

}  // namespace terrane::shard
