// Finds the keys that a statement must visit, from its filter and the collection's shard key. Pure.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/key_range.h"
#include "document/filter.h"
#include "document/shard_key.h"
#include "terrane/v1/common.pb.h"

namespace terrane::proxy {

struct FilterPlan {
  std::optional<std::string> shard_key;  // encoded; set if the filter allows only one value
  std::optional<std::string> id;         // encoded; set if the filter names it
  std::vector<KeyRange> ranges;          // in key order, disjoint; empty: nothing can match
  std::string filter;                    // BSON for the shard; empty if shard key and id say everything
  int64_t now_ms = 0;                    // for requests to shards; 0: the statement has no expressions that need it
  // Set if the filter names many keys: for each range, the filter that the shard needs there. Ranges that can be
  // requested together share one. Empty: `filter` holds for all ranges.
  std::vector<std::shared_ptr<const std::string>> range_filters;
  bool has_expressions = false;  // the filter contains $expr
  bool has_near = false;
  std::optional<document::Filter> parsed;  // nullopt: the filter is empty, or only an `_id`

  // Whether the filter names a single document.
  bool full_key() const { return shard_key && id; }
  // Narrows the ranges.
  void KeepOnly(const KeyRange& keys);
};

// Errors have the reason BAD_FILTER. `now_ms` is $$NOW in the filter; without it, $$NOW and $rand are refused.
absl::StatusOr<FilterPlan> PlanFilter(const document::ShardKeyPattern& pattern, std::string_view filter,
                                      std::optional<int64_t> now_ms = std::nullopt);

// kInvalidArgument: the mode is unknown, or max_staleness_ms is negative or does not fit the mode.
absl::Status CheckRead(const v1::ReadOptions& read);
absl::Status CheckDurable(v1::Durability durable);

// Returns a document of a request as BSON. `what` names it in errors, such as "filter"; `reason` is their reason.
absl::StatusOr<std::string> ToBson(v1::DocumentFormat format, std::string_view bytes, std::string_view what,
                                   v1::ErrorDetail::Reason reason);

// An error with NO_SUCH_COLLECTION. Suggests a similar name from `names`, if there is one.
absl::Status NoSuchCollection(std::string_view name, const std::vector<std::string>& names);

}  // namespace terrane::proxy
