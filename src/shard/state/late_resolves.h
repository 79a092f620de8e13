// The changes of a prepared transaction count at the time of its commit, but stand later in the oplog. Each oplog entry tells
// a change stream how far back later entries can reach (OplogEntry.prepared_since). A transaction that stays in doubt for
// hours would make each page of a stream read hours of the oplog. So the entries leave such a transaction out, and a record
// in the column family `state` names its place instead.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/hybrid_clock.h"
#include "common/base/status.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

inline constexpr std::string_view kLateResolvesRecord = "late_resolves";

// Whether the entry with this time leaves the transaction out. A shard usually ends its doubt well before.
inline bool IsLate(uint64_t prepare_time, uint64_t entry_time) {
  return prepare_time + HybridSpan(std::chrono::seconds(5)) < entry_time;
}

// kDataLoss: the record is damaged.
inline absl::StatusOr<terrane::v1::LateResolves> ParseLateResolves(
    const absl::StatusOr<std::optional<std::string>>& record) {
  TERRANE_RETURN_IF_ERROR(record.status());
  terrane::v1::LateResolves late;
  if (*record && !late.ParseFromString(**record)) return DataLoss("the record ", kLateResolvesRecord, " is damaged");
  return late;
}

}  // namespace terrane::shard
