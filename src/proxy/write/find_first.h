// Searches all chunks for the document that a change without the shard key is to change.
#pragma once

#include <functional>
#include <string>

#include "absl/status/statusor.h"
#include "proxy/route/walk_piece.h"
#include "proxy/statement.h"
#include "proxy/write/modify_statement.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::proxy {

// Asks all chunks that can have matches for their first one in the order `sort`, and returns the first of those; if two
// have the same place, the one with the lesser key. If an earlier attempt of the statement has changed a document, returns
// that one, with `changed`. Without `first` there is no match. An empty `sort` is the key order. The shards of later
// keys are then not waited for, and older shards answer kInvalidArgument.
//
// `done` is called once, on another thread or during this call.
void FindFirst(const StatementContext& context, const Modification& modification, const std::string& sort,
               std::function<void(absl::StatusOr<v1::ShardFindFirstResponse>)> done);

// Where to change what FindFirst has found: from its key to the end of its chunk, so that a write that comes too late takes
// the next match.
std::deque<WalkPiece> PiecesFrom(const StatementContext& context, const FilterPlan& plan,
                                 const v1::ShardFindFirstResponse& found);

// The pieces of a change of many documents, without chunks that are known to have neither a match nor a retry record of it.
void FindBusyPieces(const StatementContext& context, const Modification& modification,
                    std::function<void(std::deque<WalkPiece>)> done);

// A change of one document takes the first match in key order. After a resharding, it could meet another
// match before the record of its earlier attempt. Whether this statement must look for that record first.
bool MustFindEarlierChange(const StatementContext& context, const Modification& modification);
// The shard key under which the write has left a retry record; empty: there is none.
void FindRetryRecord(const StatementContext& context, const v1::RetryId& retry,
                     std::function<void(absl::StatusOr<std::string>)> done);
// Looks in all chunks. If there is a record, limits the statement to its shard key.
void FindEarlierChange(const StatementContext& context, Modification modification,
                       std::function<void(absl::StatusOr<Modification>)> done);

}  // namespace terrane::proxy
