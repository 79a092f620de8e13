// Update, replace and delete.
#pragma once

#include <functional>
#include <string>

#include "absl/status/status.h"
#include "proxy/route/router.h"
#include "proxy/statement.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::proxy {

struct Modification {
  v1::ShardModifyRequest::Kind kind = v1::ShardModifyRequest::UPDATE;
  FilterPlan plan;
  std::string filter;  // BSON; the complete filter
  std::string update;  // BSON: operators, or the new document
  bool multi = false;
  bool upsert = false;
  bool knows_earlier_change = false;  // FindEarlierChange has run
  v1::RetryId retry;
  v1::Durability durable = v1::MAJORITY;
  v1::SearchOptions search;
};

struct ModifyResult {
  int64_t matched = 0;
  int64_t modified = 0;
  int64_t deleted = 0;
  std::string upserted_id;  // BSON {_id: ..}
};

// Parses the request. Does not set `retry`, `durable` and `search`. `now_ms` is $$NOW in the filter. kInvalidArgument: the filter,
// update or new document is wrong, or that of an upsert contains $expr or lacks the key of a sharded collection.
absl::StatusOr<Modification> PlanModification(const OpenCollection& collection, v1::ShardModifyRequest::Kind kind,
                                              v1::DocumentFormat format, std::string_view filter,
                                              std::string_view update, bool multi, bool upsert, int64_t now_ms,
                                              bool can_sort = false);

// Changes the first match in an unsharded collection, or inserts a document. The shard chooses it, so a repeated write
// never changes a second one. `options` may have `returned` and `sort`.
void ModifyUnsharded(const StatementContext& context, const Modification& modification, v1::ShardModifyRequest options,
                     std::function<void(const absl::Status&, v1::ShardModifyResponse&)> done);

// Changes the document that the filter's shard key names, or the shard key and the _id; or inserts one (`upsert`).
// REQUIRES: modification.plan.shard_key, IsKeyless, or the collection is unsharded
void ModifyOne(const StatementContext& context, const Modification& modification,
               std::function<void(absl::Status, ModifyResult)> done);

// Calls done(status, result) once, on another thread or during this call. If an error ends a `multi` change, the
// documents changed so far stay changed. Repeating the same write changes the others.
//
// If the filter does not contain the shard key and `multi` is false, it has the limits that change_first.h describes.
void RunModification(StatementContext context, Modification modification,
                     std::function<void(absl::Status, ModifyResult)> done);

}  // namespace terrane::proxy
