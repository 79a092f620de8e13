// What the cluster remembers of a stream, and where a run of it begins. Pure.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace terrane::tools {

struct StreamRecord {
  std::string name;
  std::string cluster;  // the id of the cluster in which the position counts. Empty: unknown
  std::string scope;
  std::string target;
  std::string options;     // those that shape the events, as they were typed
  std::string run;         // the id of the only run that may store a position
  std::string token;       // the target has all events up to here. Empty: the stream begins after `time`
  uint64_t time = 0;       // the target has all events up to this hybrid time. 0: unknown
  std::string last_event;  // the token of the last event that the target has got
};

std::string DocumentOfStream(const StreamRecord& record);
// kDataLoss: a field is missing or has another type.
absl::StatusOr<StreamRecord> StreamOfDocument(std::string_view document);

// kOutOfRange: the record has come from another cluster, by a restore. Its position means nothing here.
absl::Status CheckClusterOfStream(const StreamRecord& stored, const std::string& cluster);

// Returns `wanted` with the position at which the run begins. `last_in_target` is StreamTarget::LastToken. Only a stream
// that the user has named may change its target. kFailedPrecondition: the run would leave a gap, or take the position of
// another stream.
absl::StatusOr<StreamRecord> ContinueStream(StreamRecord wanted, bool is_named,
                                            const std::optional<StreamRecord>& stored,
                                            const std::string& last_in_target);

// How long a stream with this lag can pause at least, given the age of each shard's oldest change. 0: unknown.
std::chrono::milliseconds TimeLeftOfStream(std::chrono::milliseconds lag,
                                           std::span<const std::chrono::milliseconds> kept);

// "shop.orders", or "all databases".
std::string ScopeText(const std::string& scope);

}  // namespace terrane::tools
