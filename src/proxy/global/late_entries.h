// A unique index may become global while a transaction is open, mostly because the balancer spreads its collection. The
// transaction then adds the entries of its earlier statements before its commit. This header includes gRPC.
#pragma once

#include <memory>

#include "common/runtime/task.h"
#include "proxy/transaction/transaction.h"

namespace terrane::proxy {

// Whether this proxy knows of such an index.
bool NeedsLateEntries(Transaction* transaction);
// No statement may run meanwhile. After an error, the transaction must not commit.
Task<> AddLateEntries(std::shared_ptr<Transaction> transaction, MonotonicTime deadline);

}  // namespace terrane::proxy
