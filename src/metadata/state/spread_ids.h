// The index `_id_` of a collection that is spread by a hash. It gives the natural order. In a spread by a field, it also keeps
// `_id` unique, so it is global, and the collection needs its entries before the resharding. Pure.
#pragma once

#include <algorithm>

#include "document/shard_key.h"
#include "document/value.h"
#include "metadata/state/state.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::metadata {

// A restore builds the indexes afterwards.
inline bool SpreadsByField(const v1::Resharding& record) {
  return record.kind() == v1::SPREAD && record.step() == 0 && document::IsKeyOfSpread(record.new_key()) &&
         document::Fields(record.new_key()).begin()->name != "_id";
}

inline bool NeedsIdIndexOfSpread(const v1::Collection& collection) {
  return document::IsKeyOfSpread(collection.shard_key()) ||
         (IsBeingResharded(collection) && IsBeforeSwitch(collection.resharding()) &&
          SpreadsByField(collection.resharding()));
}

}  // namespace terrane::metadata
