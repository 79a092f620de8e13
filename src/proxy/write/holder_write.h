// Sends a statement to the document that the entry of a value names. This header includes gRPC.
//
// A repeated write takes the same way, and finds its retry record: the entry stays when its document gives up the value.
#pragma once

#include "proxy/transaction/transaction.h"
#include "proxy/write/shard_write.h"

namespace terrane::proxy {

// Does not insert. nullopt: the entry does not help, or an earlier attempt may have met another document.
Task<std::optional<Counts>> ChangeHolder(const WriteContext& context, Write write, const NamedValue& value);

inline bool IsMiss(const Counts& counts) {
  return counts.ok() && counts->matched() + counts->deleted() + counts->inserted() == 0;
}

// Whether the attempt gives the value to a document, and its entry knows of no earlier one.
bool IsFirstHolder(const NamedValue& value, Transaction& attempt);

// Whether an earlier attempt may have changed a former holder of the value.
bool MayHaveChangedHands(const WriteContext& context, const routing::GlobalEntry& entry);
// Whether an earlier attempt may have changed a holder of the value that never had an entry.
bool MayBeOlderThanIndex(const WriteContext& context, const OpenGlobalIndex& index);

}  // namespace terrane::proxy
