// Sends the calls of transactions, and decides which are repeated. Internal to src/client.
#pragma once

#include <memory>
#include <vector>

#include "client/caller.h"
#include "client/transaction.h"
#include "common/base/mutex.h"

namespace terrane::client {

// Thread-safe.
class TransactionCalls {
 public:
  explicit TransactionCalls(Caller* caller) : caller_(*caller) {}

  // As the functions of Client.
  std::unique_ptr<Transaction> Begin(CallOptions options);
  absl::Status Run(const std::function<absl::Status(Transaction&)>& body, const TransactionOptions& options);
  absl::StatusOr<v1::ApplyResponse> Apply(const v1::ApplyRequest& request, const CallOptions& options);

 private:
  class AtProxy;

  Caller& caller_;
  Mutex mutex_;
  // The last ids of sessions without a transaction. They are used again, because a proxy remembers each session for a minute.
  std::vector<v1::RetryId> idle_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::client
