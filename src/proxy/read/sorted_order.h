// Asks all shards for their matches in an order, page by page, and merges them. This header includes gRPC.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "proxy/route/walk.h"
#include "proxy/statement.h"

namespace terrane::proxy {

// `request` lacks the routes. Its `limit` does not include its `skip`. `note` sees the work of each answer; it can be null.
std::shared_ptr<Walk> WalkInSortOrder(const StatementContext& context, Walk::Settings settings,
                                      const std::vector<KeyRange>& ranges, v1::ShardSortedRequest request,
                                      std::function<void(const v1::SearchWork&)> note);

}  // namespace terrane::proxy
