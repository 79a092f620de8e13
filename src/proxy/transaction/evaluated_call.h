// The part of a routed call that belongs to a transaction. It wraps the request with the snapshot's time and the own
// changes, and adds the changes of the answer to the transaction.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "proxy/transaction/transaction.h"

namespace terrane::proxy {

struct CallScope;

// Its RoutedCall uses it on one thread at a time.
class EvaluatedCall {
 public:
  EvaluatedCall(std::shared_ptr<InTransaction> statement, CollectionId collection, bool write)
      : statement_(std::move(statement)),
        transaction_(*statement_->transaction),
        collection_(collection),
        write_(write) {}

  // Calls `then` when the transaction's earlier calls have ended. End must follow.
  void Begin(std::function<void()> then);
  // Fills `request` for one attempt. Accept will fill `result`. An error: the transaction is over.
  absl::Status Wrap(const routing::ChunkRoute& route, uint16_t method, const google::protobuf::MessageLite& inner,
                    const routing::DocumentNames& names, google::protobuf::MessageLite* result);
  // Takes the `response` from the owner of this route. False: send the request again.
  absl::StatusOr<bool> Accept(const routing::ChunkRoute& route);
  // Returns the status for the statement. `has_same_collection`: only its plan is outdated, so it may be planned again.
  absl::Status End(absl::Status status, bool has_same_collection);
  // After End: an update has deleted its document, because it has changed the shard key.
  bool HasChangedKey() const { return moved_.has_value(); }
  void InsertUnderNewKey(const CallScope& scope, frames::Done done);

  v1::ShardEvaluateRequest request;
  v1::ShardEvaluateResponse response;
  uint64_t name_revision = 0;  // of the route in `request`

 private:
  void AddOwnChanges(const std::string& shard, const routing::DocumentNames& names)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(transaction_.mutex_);
  absl::Status AddChanges() ABSL_EXCLUSIVE_LOCKS_REQUIRED(transaction_.mutex_);
  // Whether the shard may take locks for the request.
  bool MayLock() const { return !request.claims().empty() || (write_ && request.locking() != v1::LOCKS_NOTHING); }

  const std::shared_ptr<InTransaction> statement_;
  Transaction& transaction_;
  const CollectionId collection_;
  const bool write_;
  bool with_all_own_ = false;
  std::optional<v1::Change> moved_;
  google::protobuf::MessageLite* result_ = nullptr;
};

}  // namespace terrane::proxy
