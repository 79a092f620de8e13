// A place in the order of all changes of a cluster, and its form as a resume token. Pure.
//
// The order is by hybrid time. A new owner of a chunk writes only later times than the old one, so the changes of one
// document are in their true order.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <tuple>

#include "absl/status/statusor.h"

namespace terrane::proxy {

struct ChangePosition {
  uint64_t time = 0;
  std::string shard;       // empty: the metadata service, whose drops and renames come first
  uint32_t number = 0;     // among the changes that this shard has made at this time
  uint32_t fragments = 0;  // of this change's event, which the stream has delivered already

  ChangePosition Whole() const { return {time, shard, number}; }
  ChangePosition Next() const { return {time, shard, number + 1}; }
  friend bool operator<(const ChangePosition& a, const ChangePosition& b) {
    return std::tie(a.time, a.shard, a.number, a.fragments) < std::tie(b.time, b.shard, b.number, b.fragments);
  }
};

// A transaction may delete a document and insert its _id under another shard key. The delete must come first, for readers
// who keep a copy by _id. So the shards have two turns at a time with such deletes, and `shard` begins with the mark of one.
// Both sort before all names. A token of an earlier version has none, and its stream finishes that time in the old order.
// Ordered inserts that commit together are in the first turn too, as if their batch were one shard.
inline constexpr char kTurnOfDeletes = '\x01';
inline constexpr char kTurnOfTheRest = '\x02';
// A stream with an event for each write has another order within a time. Its `shard` is this mark and ShardChange.source.
inline constexpr char kEachWrite = '\x03';

// The numbers of the events that a change of a name makes.
inline constexpr uint32_t kNameEvent = 0;
inline constexpr uint32_t kDatabaseEvent = 1;
inline constexpr uint32_t kInvalidateEvent = 2;
// Changes of schemas count from here on. The number between means "after invalidate".
inline constexpr uint32_t kFirstSchemaEvent = 4;

// The token with which a stream continues at this position. It has hex digits only. Tokens sort as their positions do.
// Applications store them, so every later version must read them.
std::string TokenOf(const ChangePosition& position);
// kInvalidArgument: this is no token.
absl::StatusOr<ChangePosition> ParseChangeToken(std::string_view token);

inline bool FollowsInvalidate(const ChangePosition& position) {
  return position.shard.empty() && position.number == kInvalidateEvent + 1;
}

}  // namespace terrane::proxy
