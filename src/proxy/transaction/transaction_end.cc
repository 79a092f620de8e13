// Commits and aborts a transaction.
#include "net/rpc/transaction_errors.h"
#include "proxy/document_handlers.h"
#include "proxy/global/late_entries.h"
#include "proxy/route/too_old.h"
#include "proxy/statement.h"
#include "proxy/transaction/commit_calls.h"
#include "proxy/transaction/outcome_search.h"
#include "proxy/transaction/transaction.h"

namespace terrane::proxy {

void SettleOutcome(const StatementEnvironment& environment, const frames::Call& call, const v1::RecoveryToken& token,
                   std::function<void(absl::StatusOr<v1::RetryRecord>)> then) {
  const MonotonicTime deadline = call.DeadlineOr(environment.default_deadline);
  const auto settle = NewCommitCall(environment, &call, token, deadline, /*may_read_frozen=*/true);
  settle->request.mutable_outcome()->set_decision(v1::RetryRecord::ABORTED);
  settle->then = [&environment, deadline, collection = token.collection_id(), then = std::move(then)](
                     CallEnd, const absl::Status& status, CommitCall& call) {
    if (status.ok()) return ApplyOutcome(environment, call.response.outcome(), deadline, then);
    const bool is_frozen = environment.calls->table->Get()->FindFrozen(CollectionId(collection)) != nullptr;
    if (IsDropped(environment, collection) && !is_frozen) {
      return then(
          rpc::WithReason(FailedPrecondition("it is no longer known whether the transaction has committed, because the "
                                             "collection of its first change was dropped or resharded"),
                          v1::ErrorDetail::OUTCOME_FORGOTTEN));
    }
    if (absl::IsFailedPrecondition(status) || absl::IsInvalidArgument(status) || absl::IsUnimplemented(status))
      return then(NameTooOldShard(status, "transactions"));
    then(OutcomeIsUnknown(status));
  };
  settle->Start();
}

absl::Status StatusOfOutcome(const absl::StatusOr<v1::RetryRecord>& outcome) {
  if (!outcome.ok() || outcome->decision() == v1::RetryRecord::COMMITTED) return outcome.status();
  return rpc::NoSuchTransaction("its commit has not reached the shard in time");
}

void Transaction::Commit(const frames::Call& call, frames::Done done) {
  frames::Done pass = [self = shared_from_this(), done = std::move(done)](absl::Status status) {
    self->commands_.Pass();
    done(std::move(status));
  };
  commands_.Take([this, &call, pass = std::move(pass)]() mutable { CheckMissing(call, std::move(pass)); });
}

void Transaction::CheckMissing(const frames::Call& call, frames::Done done) {
  MutexLock lock(mutex_);
  if (missing_.empty() || time_ == 0) {
    lock.unlock();
    return CompleteEntries(call, std::move(done));
  }
  struct Search {
    Search(std::optional<MonotonicTime> deadline, const Clock* clock) : call(deadline, std::nullopt, clock) {}
    frames::Call call;
    v1::FindOneRequest request;
    v1::FindOneResponse response;
  };
  const auto search = std::make_shared<Search>(call.deadline(), environment_.calls->clock);
  search->request.set_collection(missing_.extract(missing_.begin()).value());
  lock.unlock();
  search->call.Attach(std::make_shared<InTransaction>(shared_from_this(), 0));
  DocumentHandlers(&environment_)
      .FindOne(search->call, &search->request, &search->response,
               [this, &call, search, done](const absl::Status& status) {
                 if (search->response.found())
                   Fail(Aborted("collection ", search->request.collection(),
                                " got documents after the transaction had read it"));
                 if (!status.ok() && !absl::IsNotFound(status)) Fail(status);
                 CheckMissing(call, done);
               });
}

void Transaction::CompleteEntries(const frames::Call& call, frames::Done done) {
  if (!NeedsLateEntries(this)) return Decide(call, std::move(done));
  WhenEnded(AddLateEntries(shared_from_this(), call.DeadlineOr(environment_.default_deadline)),
            [this, &call, done = std::move(done)](const absl::Status& status) {
              if (!status.ok()) Fail(status);
              Decide(call, done);
            });
}

void Transaction::Decide(const frames::Call& call, frames::Done done) {
  MutexLock lock(mutex_);
  const absl::Status open = CheckOpen();
  if (open.ok() && !primary_.has_primary()) Close(State::kCommitted, absl::OkStatus());
  if (state_ == State::kCommitted || state_ == State::kAborted) {
    absl::Status answer = state_ == State::kCommitted ? absl::OkStatus() : open;
    lock.unlock();
    return locks_->End([answer = std::move(answer), done = std::move(done)] { done(answer); });
  }
  state_ = State::kCommitting;
  lock.unlock();
  SendCommit(call, {},
             [this, &call, done = std::move(done)](const absl::StatusOr<v1::RetryRecord>& outcome, bool in_doubt) {
               if (outcome.ok()) return done(Conclude(StatusOfOutcome(outcome)));
               {
                 MutexLock lock(mutex_);
                 in_doubt_ = in_doubt_ || in_doubt;
                 has_tried_commit_ = true;
               }
               if (!rpc::IsUnanswered(outcome.status())) return Refused(call, outcome.status(), done);
               done(rpc::WithReason(outcome.status(), v1::ErrorDetail::OUTCOME_UNKNOWN));
             });
}

// The refusal of one attempt says nothing about an earlier one whose answer was lost.
void Transaction::Refused(const frames::Call& call, const absl::Status& refusal, frames::Done done) {
  MutexLock lock(mutex_);
  const bool certain = !in_doubt_;
  const v1::RecoveryToken token = Token();
  lock.unlock();
  if (certain) return done(Conclude(refusal));
  RecoverOutcome(environment_, call, token,
                 [this, refusal, done = std::move(done)](const absl::StatusOr<v1::RetryRecord>& outcome) {
                   if (!outcome.ok()) return done(outcome.status());
                   done(Conclude(outcome->decision() == v1::RetryRecord::COMMITTED ? absl::OkStatus() : refusal));
                 });
}

absl::Status Transaction::Conclude(absl::Status outcome) {
  MutexLock lock(mutex_);
  Close(outcome.ok() ? State::kCommitted : State::kAborted, outcome);
  return outcome;
}

void Transaction::Abort(frames::Done done) {
  MutexLock lock(mutex_);
  absl::Status status = CheckOpen();
  if (status.ok()) Close(State::kAborted, Aborted("the client has asked for that"));
  lock.unlock();
  if (absl::IsFailedPrecondition(status)) return done(status);
  locks_->End([status = std::move(status), done = std::move(done)] { done(status); });
}

}  // namespace terrane::proxy
