// The shard key by which an application tells the documents of a collection apart, together with `_id`. Pure.
#pragma once

#include "absl/status/statusor.h"
#include "document/builder.h"
#include "document/shard_key.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::tools {

inline absl::StatusOr<document::ShardKeyPattern> VisibleKeyOf(const v1::Collection& collection) {
  if (collection.shard_key().empty()) return document::ShardKeyPattern();
  const bool hides_key = collection.spread() || collection.options().has_capped_bytes();
  return document::ShardKeyPattern::Parse(hides_key ? document::Builder().Append("_id", 1).Finish()
                                                    : collection.shard_key());
}

}  // namespace terrane::tools
