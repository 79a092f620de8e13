#include "client/transaction_calls.h"

#include <thread>

#include "client/session.h"
#include "net/rpc/transaction_errors.h"
#include "terrane/v1/transactions.stubs.h"

namespace terrane::client {

using TransactionsStub = v1::Transactions::Stub;

// If the client turns to another proxy, that one does not know the transaction and answers kAborted.
class TransactionCalls::AtProxy final : public Transaction {
 public:
  AtProxy(TransactionCalls* calls, CallOptions options, bool locks = false)
      : calls_(*calls), options_(std::move(options)), locks_(locks) {
    MutexLock lock(calls_.mutex_);
    if (calls_.idle_.empty()) calls_.idle_.emplace_back().set_session(RandomId());
    id_ = std::move(calls_.idle_.back());
    calls_.idle_.pop_back();
    id_.set_statement(id_.statement() + 1);
  }

  ~AtProxy() override {
    Abort();
    MutexLock lock(calls_.mutex_);
    calls_.idle_.push_back(std::move(id_));
  }

  // Begins the next attempt in the same session, so that it gets claims.
  void Restart() {
    id_.set_statement(id_.statement() + 1);
    attempt_ = {};
  }
  const absl::Status& failure() const { return attempt_.failure; }

  absl::StatusOr<v1::StatementResponse> Run(v1::StatementRequest request) override {
    TERRANE_RETURN_IF_ERROR(attempt_.failure);
    if (attempt_.ending) return FailedPrecondition("the commit of the transaction has begun");
    *request.mutable_transaction() = id_;
    request.set_index(attempt_.statements++);
    if (locks_) request.set_locks(true);
    auto response = calls_.caller_.Call<v1::Transactions>(&TransactionsStub::Run, request, options_, Repeat::kNever);
    if (response.ok()) {
      attempt_.token = response->recovery_token();
      return response;
    }
    const absl::Status& error = response.status();
    // This client will not commit, so it does not matter what has become of the statement.
    attempt_.failure =
        rpc::IsUnanswered(error) && !absl::IsCancelled(error) ? rpc::NoSuchTransaction(MessageOf(error)) : error;
    return attempt_.failure;
  }

  absl::Status Commit() override {
    TERRANE_RETURN_IF_ERROR(attempt_.failure);
    attempt_.ending = true;
    if (attempt_.statements == 0 || attempt_.committed) return absl::OkStatus();
    v1::CommitRequest request;
    *request.mutable_transaction() = id_;
    request.set_recovery_token(attempt_.token);
    const absl::Status status =
        calls_.caller_.Call<v1::Transactions>(&TransactionsStub::Commit, request, options_, Repeat::kWhenSilent)
            .status();
    if (rpc::IsUnanswered(status)) return rpc::WithReason(status, v1::ErrorDetail::OUTCOME_UNKNOWN);
    attempt_.committed = status.ok();
    attempt_.failure = status;
    return attempt_.failure;
  }

  void Abort() override {
    if (std::exchange(attempt_.ending, true)) return;
    const bool open_there = attempt_.statements > 0 && !rpc::MayRunAgain(attempt_.failure);
    attempt_.failure.Update(absl::CancelledError("the application has aborted the transaction"));
    if (!open_there) return;
    v1::AbortRequest request;
    *request.mutable_transaction() = id_;
    // Without an answer, the proxy forgets the transaction by itself.
    calls_.caller_.Call<v1::Transactions>(&TransactionsStub::Abort, request, options_, Repeat::kNever).IgnoreError();
  }

 private:
  struct Progress {
    int64_t statements = 0;
    std::string token;
    absl::Status failure;
    bool ending = false;  // Commit or Abort was called
    bool committed = false;
  };

  TransactionCalls& calls_;
  const CallOptions options_;
  const bool locks_;
  v1::RetryId id_;
  Progress attempt_;
};

std::unique_ptr<Transaction> TransactionCalls::Begin(CallOptions options) {
  return std::make_unique<AtProxy>(this, std::move(options));
}

absl::Status TransactionCalls::Run(const std::function<absl::Status(Transaction&)>& body,
                                   const TransactionOptions& options) {
  constexpr int kAttemptsWithoutPause = 3;  // after a conflict, the next attempt waits for its claims on the shard
  const MonotonicTime deadline = Clock::System()->Now() + rpc::BoundedWait(options.patience);
  AtProxy transaction(this, options.call, options.locks);
  rpc::Backoff backoff;
  const auto pause = [&] {
    const auto length = backoff.Next(Clock::System()->Now(), deadline);
    if (length) std::this_thread::sleep_for(*length);
    return length.has_value();
  };
  for (int attempt = 1;; ++attempt) {
    absl::Status status = body(transaction);
    if (status.ok()) {
      do {
        status = transaction.Commit();
      } while (rpc::IsUnanswered(status) && !absl::IsCancelled(status) && pause());
    }
    if (!rpc::MayRunAgain(transaction.failure())) return status;
    const bool at_once = attempt < kAttemptsWithoutPause && Clock::System()->Now() < deadline;
    if (!at_once && !pause()) return status;
    transaction.Restart();
  }
}

absl::StatusOr<v1::ApplyResponse> TransactionCalls::Apply(const v1::ApplyRequest& request, const CallOptions& options) {
  // Another proxy would begin with the first operation, so a long batch needs all of its time at one.
  const Repeat repeat = request.operations_size() > 100 ? Repeat::kWhenUnavailable : Repeat::kWhenSilent;
  bool received = false;
  auto response = caller_.Call<v1::Transactions>(&TransactionsStub::Apply, request, options, repeat, &received);
  if (received && rpc::IsUnanswered(response.status()))
    return rpc::WithReason(response.status(), v1::ErrorDetail::OUTCOME_UNKNOWN);
  return response;
}

}  // namespace terrane::client
