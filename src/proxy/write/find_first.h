// Searches all chunks for the document that a change without the shard key is to change.
#pragma once

#include <functional>
#include <string>

#include "absl/status/statusor.h"
#include "proxy/statement.h"
#include "proxy/write/modify_statement.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::proxy {

// Asks all chunks that can have matches for their first one in the order `sort`, and returns the first of those; if two
// have the same place, the one with the lesser key. If an earlier attempt of the statement has changed a document, returns
// that one, with `changed`. Without `first` there is no match.
//
// `done` is called once, on another thread or during this call.
void FindFirst(const StatementContext& context, const Modification& modification, const std::string& sort,
               std::function<void(absl::StatusOr<v1::ShardFindFirstResponse>)> done);

// A change of one document asks chunk after chunk, and takes the first match. After a resharding, it could meet another
// match before the record of its earlier attempt. Whether this statement must look for that record first.
bool MustFindEarlierChange(const StatementContext& context, const Modification& modification);
// Looks in all chunks. If there is a record, limits the statement to its shard key.
void FindEarlierChange(const StatementContext& context, Modification modification,
                       std::function<void(absl::StatusOr<Modification>)> done);

}  // namespace terrane::proxy
