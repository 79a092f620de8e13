// `terrane check`: compares the chunk map with what the shards own, and that with the documents themselves. Blocks
// until every document is read, so call it on a worker.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "common/base/clock.h"
#include "metadata/shard_reports.h"
#include "terrane/v1/cluster.pb.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::metadata {

class Node;

// Compares the map with the shards' own records and returns a sentence for each difference: gaps, overlaps, wrong
// tokens, chunks that their owner does not know, chunks with two owners, copies without an owner. For a chunk that is
// moving, allows what the move allows. `collection` empty: all collections. Pure.
std::vector<std::string> CompareMapWithShards(const v1::MetadataState& state, const ShardReports& reports,
                                              const std::string& collection);

// Passes findings and progress to `emit` as they come, and a summary at the end. `emit` returns false if the client is
// gone. `over` is called often, on the calling thread; soon after it returns true, the check ends with kCancelled.
absl::Status RunCheck(Node& node, const v1::CheckRequest& request, MonotonicTime deadline,
                      const std::function<bool()>& over, const std::function<bool(v1::CheckEvent)>& emit);

}  // namespace terrane::metadata
