// Runs a statement that changes at most one document. This header includes gRPC.
//
// In three cases the proxy runs it as a transaction of its own:
// - An update changes the shard key. It then deletes its document and inserts it again, perhaps on another shard. The
//   outcome lies under the old key and the update's RetryId, so a repeated update finds it.
// - It takes a value of a global index. Its document gets an ordinary retry record, which a repetition finds.
// - An upsert without the shard key inserts, or the statement has Way::kKeyless below feature level 21. All attempts store
//   their outcome under a key that follows from the RetryId alone. The first outcome wins, and the others return it. The changed
//   document gets an ordinary retry record too, which follows it to other shard keys.
//
// An upsert that inserts there also writes a guard, under the hash of its filter. So equal upserts conflict, and the later one
// finds the document when it runs again.
#pragma once

#include "proxy/write/shard_write.h"

namespace terrane::proxy {

Task<Counts> ChangeOne(const WriteContext& context, const Write& write);

// Whether a shard has refused the statement because its document has left retry records under another shard key.
bool HasRecordsElsewhere(const absl::Status& refusal);
// After such a refusal.
Task<Counts> RepeatOrChange(const WriteContext& context, Write write);

// Whether a shard has refused the statement only because it needs a transaction.
bool NeedsTransaction(const WriteContext& context, const Write& write, const absl::Status& refusal);
// After such a refusal.
Task<Counts> ChangeInTransaction(WriteContext context, const Write& write, absl::Status refusal);

}  // namespace terrane::proxy
