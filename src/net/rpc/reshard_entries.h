// Divides the documents of a resharding among the shards of the new chunks. Pure.
#pragma once

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "terrane/v1/shard_log.pb.h"

namespace terrane::rpc {

// All requests of a shard wait while it applies an entry.
inline constexpr size_t kFillEntryBytes = 128 << 10;

// The entries that bring the changes into the chunks, by shard. Each is `empty` with parts of about `entry_bytes`. Changes
// of one key keep their order. Requires all chunks of the collection, in the order of their keys.
inline std::map<std::string, std::vector<v1::ReshardEntry>> FillEntries(
    const google::protobuf::RepeatedPtrField<v1::Route>& chunks, const v1::ReshardEntry& empty,
    google::protobuf::RepeatedPtrField<v1::Change> changes, size_t entry_bytes = kFillEntryBytes) {
  // A shard also stores sorted documents faster.
  std::stable_sort(changes.pointer_begin(), changes.pointer_end(),
                   [](const v1::Change* a, const v1::Change* b) { return a->shard_key() < b->shard_key(); });
  std::map<std::string, std::vector<v1::ReshardEntry>> entries;
  std::map<std::string, size_t> bytes;  // of each shard's last entry
  int at = 0;
  for (v1::Change& change : changes) {
    while (at + 1 < chunks.size() && chunks[at + 1].range().min() <= change.shard_key()) ++at;
    const v1::Route& chunk = chunks[at];
    std::vector<v1::ReshardEntry>& list = entries[chunk.shard()];
    size_t& used = bytes[chunk.shard()];
    if (list.empty() || used >= entry_bytes) {
      list.push_back(empty);
      used = 0;
    }
    auto& parts = *list.back().mutable_parts();
    if (parts.empty() || parts.rbegin()->copy_id() != chunk.copy_id()) parts.Add()->set_copy_id(chunk.copy_id());
    used += change.ByteSizeLong();
    *parts.rbegin()->add_changes() = std::move(change);
  }
  return entries;
}

}  // namespace terrane::rpc
