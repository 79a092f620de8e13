// A statement that is checked and planned for its collection. Pure.
#pragma once

#include <optional>
#include <string>

#include "common/limits/feature_level.h"
#include "proxy/global/values.h"
#include "proxy/route/catalog.h"
#include "proxy/route/router.h"
#include "proxy/write/write_list.h"

namespace terrane::proxy {

struct Write {
  // As a shard gets it, if all its keys lie in one chunk.
  v1::WriteStatement statement;
  FilterPlan plan;                    // empty for an insert
  uint32_t checksum = 0;              // of a change of all matches, as the client has sent it
  std::optional<NamedValue> value{};  // that its one document must have

  bool inserts() const { return statement.kind() == v1::WriteStatement::INSERT; }
  // Lets it change at most one document: that with this key and `plan.id`, or else the first match with this key.
  void AimAt(const std::string& shard_key);
  // The same by the plan. Without a shard key, it then searches from the plan's first key to its last.
  void AimAtFirstMatch();
};

struct Planning {
  const OpenCollection& collection;
  v1::DocumentFormat format;
  int64_t now_ms;  // $$NOW
  uint32_t feature_level = kFeatureLevel;
  bool has_retry_id = false;  // of the client
};

// A new document without _id gets one that follows from `retry`, if there is one. kInvalidArgument: a part of the statement is
// wrong, or the filter of an upsert contains $expr or lacks a shard key that it needs.
absl::Status PlanWrite(const Planning& planning, const ListedStatement& listed, const std::optional<v1::RetryId>& retry,
                       Write* write);

// Continues `sum` with what the client has asked for, whichever format it has used. `update`: the statement's, in BSON.
uint32_t ChecksumOfListed(v1::DocumentFormat format, const ListedStatement& listed, std::string_view update,
                          uint32_t sum = 0);

// `planned`: a part of the statement's filter, from its plan.
void SetFilter(const std::string& planned, v1::WriteStatement* statement);

absl::Status UpsertLacksKey(const OpenCollection& collection);

}  // namespace terrane::proxy
