// Changes the first match of a filter that several chunks can have. This header includes gRPC.
//
// All their shards are asked at once where it is. The change then goes to that chunk. If the match is gone by then, perhaps
// to another shard key, the search begins again.
//
// A repeated write finds its retry record instead (trap T67). Without an Attempt, it changes a second document if an earlier chunk
// has got a match since, and the first attempt still runs.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <string>

#include "proxy/route/walk_page.h"
#include "proxy/route/walk_piece.h"
#include "proxy/write/attempt.h"
#include "proxy/write/shard_write.h"

namespace terrane::proxy {

Task<Counts> ChangeFirstMatch(const WriteContext& context, Write write);

// A new one, for the functions below. They need feature level 21 with it.
Attempt NewAttempt(const WriteContext& context);
// As ChangeFirstMatch, but of all attempts at most one changes a document. If nothing matches an upsert, `attempt` is alone.
struct AloneResult {
  Counts counts;
  std::string recorded_key = {};  // not empty: there are no counts, because an attempt has left a retry record there
};
Task<AloneResult> ChangeFirstMatchAlone(const WriteContext& context, Write write, Attempt* attempt);

// The search for the documents of a write, without routes and ranges.
v1::ShardFindFirstRequest SearchOfWrite(const WriteContext& context, const Write& write);
// `take` gets each answer, on any thread, and none after the end. The walk ends early when `has_enough` says so. With a
// moment, it meets each document once while shard keys change.
Task<> WalkMatches(const WriteContext& context, v1::ShardFindFirstRequest request, std::deque<WalkPiece> pieces,
                   std::function<void(v1::ShardFindFirstResponse&)> take,
                   std::function<bool(const WalkPage&)> has_enough, std::shared_ptr<Moment> moment = nullptr);

// The shard key under which the statement has left a retry record; empty: there is none. Then `attempt` is alone, unless it
// is null.
Task<absl::StatusOr<std::string>> FindRetryRecord(const WriteContext& context, const v1::WriteStatement& statement,
                                                  Attempt* attempt = nullptr);
// Whether one of these statements has left a retry record. Needs feature level 21.
Task<absl::StatusOr<bool>> HaveRetryRecords(const WriteContext& context, int64_t first, int64_t last);

}  // namespace terrane::proxy
