// The progress of an update or delete of many documents, and the tokens with which any proxy can continue it. Pure.
//
// Each document is changed once, even if requests are repeated:
// - All calls of a statement carry the same RetryId. When a call is repeated, the first one may still be running in a
//   proxy or a shard, and may have come further. With the same RetryId, the later call finds the retry records of the
//   earlier one. With another RetryId, both would change the same documents.
// - A token contains what is left. Everything else is done and is not looked at again. So a statement may take longer
//   than the shards keep its retry records.
// - The records are only needed for changes that were made after the token: by calls whose answers were lost, or by
//   someone who repeats the statement from an older token. So a token is refused when it is older than
//   rpc::kRetryIdProtects. If a repeated run is slower than the first one, the shard stops it before it reaches
//   documents whose records have expired (shard/write/page_run.cc).
//
// Versions can be mixed. An older proxy answers UNIMPLEMENTED instead of ignoring a token. The changes need only
// requests and fields that all shards know.
#pragma once

#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "common/base/ids.h"
#include "proxy/route/walk_piece.h"
#include "proxy/write/write.h"

namespace terrane::proxy {

struct StatementProgress {
  v1::RetryId retry;
  int64_t now_ms = 0;          // $$NOW
  WallTime began{};            // of the first call
  std::deque<WalkPiece> left;  // do not overlap
  bool failed = false;         // the last call ended with an error in the first piece
  v1::RetryRecord counts;      // of the whole statement so far
};

// Covers what must be the same in all calls of a statement.
uint32_t ChecksumOf(const v1::WriteStatement& statement);

// Joins pieces if no key of `ranges`, the ranges of the statement's plan, lies between them. So a token stays short
// even if the filter names many keys. Returns the pieces in key order and without filters.
std::deque<WalkPiece> Joined(std::deque<WalkPiece> pieces, const std::vector<KeyRange>& ranges);

// REQUIRES: `progress` has something left. `now` is the wall clock.
std::string TokenOf(CollectionId collection, const Write& write, const StatementProgress& progress, WallTime now);

//   kInvalidArgument     it is not a token, or belongs to another collection or statement
//   kFailedPrecondition  it is too old, and `first_use` is not set
absl::StatusOr<StatementProgress> ResumeStatement(const std::string& token, CollectionId collection, const Write& write,
                                                  bool first_use, WallTime now);

// Whether the token names this collection.
bool IsTokenOf(const std::string& token, CollectionId collection);

// For a token of a collection that a resharding has replaced. Its ranges mean nothing now, so the statement begins again
// with the same RetryId. kAborted: it is too old for that.
absl::StatusOr<StatementProgress> RestartStatement(const std::string& token, const Write& write, WallTime now);

}  // namespace terrane::proxy
