// Reads by a value of a global index: first its entry, then its document. This header includes gRPC.
#pragma once

#include "proxy/global/entries.h"
#include "proxy/read/find_plan.h"

namespace terrane::proxy {

// The only match, or an answer without one. nullopt: search all shards.
Task<absl::StatusOr<std::optional<v1::ShardGetResponse>>> GetByValue(StatementContext context, NamedValue value,
                                                                     FindPlan plan, v1::ReadOptions read);

// As LookUp, for a caller that is no coroutine.
Task<absl::StatusOr<Lookup>> LookUpFor(StatementContext context, NamedValue value, v1::ReadOptions read);

}  // namespace terrane::proxy
