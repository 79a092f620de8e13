// A proxy expands a view by itself, so no request to the view's source can show that the view has changed. But a view has an empty
// chunk, whose shard knows its name revision like that of any collection (docs/internals/names.md). This header includes gRPC.
#pragma once

#include <cstdint>
#include <vector>

#include "common/runtime/task.h"
#include "proxy/route/routed_call.h"

namespace terrane::proxy {

struct NamedView {
  CollectionId id;
  uint64_t name_revision = 0;
};

// Succeeds if the views are still what this proxy takes them for. Otherwise NameIsOutdated(), when the proxy has newer routes.
// Asks the metadata service if a view's shard does not answer.
Task<> ConfirmViews(const CallEnvironment* calls, std::vector<NamedView> views, v1::ReadOptions read,
                    MonotonicTime deadline);

}  // namespace terrane::proxy
