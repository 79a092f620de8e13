// Timestamps that the server makes for documents. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "document/update.h"
#include "document/value.h"

namespace terrane::document {

inline constexpr uint64_t kHybridSecond = uint64_t{1000} << 16;

// Keeps the order of hybrid times (common/base/hybrid_clock.h). Different times give different timestamps.
inline Value TimestampOf(uint64_t time) {
  return Value::Timestamp(static_cast<uint32_t>(time / kHybridSecond), static_cast<uint32_t>(time % kHybridSecond));
}

// Whether a top-level field asks for the server's time with Timestamp(0, 0). `_id` and the fields of `shard_key` cannot,
// because they have already decided where the document goes.
bool HasEmptyTimestamps(std::string_view bson, std::span<const std::string> shard_key);
// Returns the document with a new timestamp in each such field; nullopt: it has none.
std::optional<std::string> FillEmptyTimestamps(std::string_view bson, std::span<const std::string> shard_key,
                                               const NextTimestamp& next_timestamp);

}  // namespace terrane::document
