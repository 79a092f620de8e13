// Hybrid times as the timestamps that drivers carry from proxy to proxy. The order is the same. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>

#include "document/server_timestamps.h"
#include "proxy/mongo/bson.h"

namespace terrane::mongo {

using document::kHybridSecond;
using document::TimestampOf;

// 0: the value is no timestamp.
inline uint64_t HybridTimeOf(std::optional<ValueView> value) {
  if (!value || value->type() != Type::kTimestamp) return 0;
  return (value->AsTimestamp() >> 32) * kHybridSecond +
         std::min<uint64_t>(value->AsTimestamp() & UINT32_MAX, kHybridSecond - 1);
}

// The latest time that a command names.
inline uint64_t TimeOfClient(std::string_view command) {
  uint64_t time = 0;
  for (const document::Field& field : document::Fields(command)) {
    if (field.value.type() != Type::kDocument || (field.name != "$clusterTime" && field.name != "readConcern"))
      continue;
    for (const document::Field& inner : document::Fields(field.value.AsDocument())) {
      if (inner.name == "clusterTime" || inner.name == "afterClusterTime" || inner.name == "atClusterTime")
        time = std::max(time, HybridTimeOf(inner.value));
    }
  }
  return time;
}

inline void AppendClusterTime(uint64_t time, uint64_t of_operation, Builder* reply) {
  static const std::string unsigned_time =
      Object("hash", Value::Binary(std::string(20, '\0'), 0)).Append("keyId", int64_t{0}).Finish();
  reply->Append("$clusterTime", Object("clusterTime", TimestampOf(time)).AppendDocument("signature", unsigned_time));
  reply->Append("operationTime", TimestampOf(of_operation));
}

}  // namespace terrane::mongo
