// Stores inserts of an ordered bulk that alternate between chunks in one commit. One after the other, each change of the
// chunk would wait for a sync.
//
// The commit stores all of them or none, so no insert takes effect without those before it. Reads wait for
// the prepared ones, so none is seen without them either. Each document gets the retry record that it would get alone. So
// if the commit is refused, the bulk can send them one after the other.
#pragma once

#include <deque>
#include <functional>

#include "proxy/statement.h"
#include "proxy/write/bulk_parts.h"

namespace terrane::proxy {

// How many of the first parts should be committed together. 0: it is not possible, or not faster.
size_t CountInsertsToCommit(const StatementContext& context, const std::deque<BulkPart>& parts);

// Never blocks. `session` is that of the parts' statements. `done` gets whether this commit has inserted them, or an
// error if that is unknown.
void CommitInserts(const StatementContext& context, const std::string& session, const std::deque<BulkPart>& parts,
                   size_t count, std::function<void(absl::StatusOr<bool>)> done);

}  // namespace terrane::proxy
