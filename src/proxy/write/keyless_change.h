// A driver's change of one document by a filter without the shard key, if it is an upsert or may be repeated.
//
// Two attempts could choose two documents. So each attempt is a transaction, and all store their outcome under a key that
// follows from the RetryId alone. The first outcome wins, also "nothing matches", and the others return it.
// The changed document gets an ordinary retry record too. That follows it to other shard keys.
#pragma once

#include "proxy/write/key_change.h"
#include "proxy/write/modify_statement.h"

namespace terrane::proxy {

bool IsKeyless(const StatementContext& context, const Modification& m);

// Runs a change for which IsKeyless is false.
using PlainChange = std::function<void(const StatementContext&, const Modification&, UpdateDone)>;

// `returned`: of a find-and-modify.
void RunKeyless(const StatementContext& context, Modification m, std::optional<v1::ReturnedDocument> returned,
                PlainChange plain, UpdateDone done);

// Whether a change without the key in its filter was refused because it changes the key, and RunKeyless can make it.
bool NeedsKeyless(const StatementContext& context, const absl::Status& answer);

}  // namespace terrane::proxy
