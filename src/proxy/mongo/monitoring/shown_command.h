// A command as currentOp and the profiler show it. Pure.
#pragma once

#include "proxy/mongo/bson.h"
#include "proxy/mongo/monitoring/counters.h"
#include "proxy/mongo/protocol/wire.h"

namespace terrane::mongo {

inline constexpr size_t kShortCommandBytes = 1024;
inline constexpr size_t kLongCommandBytes = size_t{16} << 10;

// The field `op`.
std::string_view OperationName(Kind kind);

// Without passwords and inserted documents. An update or delete shows its first statement and its comment. A command of
// more than `most_bytes` becomes {$truncated: text, comment}.
std::string ShownCommand(const Request& request, Kind kind, size_t most_bytes);

}  // namespace terrane::mongo
