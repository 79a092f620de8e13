// Gives values of global indexes to documents, in a transaction. This header includes gRPC.
//
// Each write that gives a document a value writes the value's entry. So two such writes conflict, and the later one finds the
// earlier one's document. If that no longer has the value, the entry is left over, and the write keeps it.
#pragma once

#include "proxy/global/entries.h"

namespace terrane::proxy {

class Transaction;

// Entries were lost with a shard, so a value without one may have a holder.
bool LacksLostEntries(const OpenGlobalIndex& index);

// Needs no request: the commit fails if one of them exists. False: the transaction has one already.
bool AddAbsentEntries(std::span<const WantedEntry> wanted, Transaction* transaction);

struct TakenEntry {
  bool was_right = false;  // it has named the same document
  std::string other_id;    // encoded. Not empty: that document has the value, so the transaction must not commit
  std::optional<routing::GlobalEntry> before;  // nullopt: there was none
};
// All are of one index, and take effect in their order.
Task<absl::StatusOr<std::vector<TakenEntry>>> TakeEntries(const StatementContext& inside,
                                                          std::span<const WantedEntry> wanted);

// For WriteResult::taken. The first statement with a duplicate gets that error, and later ones are not done. Any error aborts the
// transaction.
Task<> TakeValuesOf(const CallScope& scope, v1::ShardWriteResponse* response);

}  // namespace terrane::proxy
