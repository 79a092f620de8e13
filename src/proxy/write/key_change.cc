#include "proxy/write/key_change.h"

#include "proxy/transaction/transactions.h"
#include "rpc/transaction_errors.h"

namespace terrane::proxy {
namespace {

// Its callbacks keep it alive. It does one thing at a time.
class KeyChange : public std::enable_shared_from_this<KeyChange> {
 public:
  KeyChange(StatementContext context, const v1::RetryId& retry, const v1::DocumentId& key, SendUpdate send,
            UpdateDone done)
      : context_(std::move(context)),
        environment_(*context_.environment),
        own_call_(context_.patient ? std::nullopt : std::optional(context_.deadline), std::nullopt,
                  environment_.calls->clock),
        send_(std::move(send)),
        done_(std::move(done)),
        backoff_(environment_.calls->retries) {
    *token_.mutable_transaction() = retry;
    token_.set_collection_id(context_.collection->id.value());
    *token_.mutable_primary() = key;
    // The key must follow from the request alone, because two attempts may choose different documents.
    if (key.id().empty())
      token_.mutable_primary()->set_id(
          document::EncodeId(document::Value::Binary(StrCat(retry.session(), retry.statement()), 0)));
    own_call_.WatchWrites(context_.caller->write_watch());
    own_call_.SetId(context_.caller->id());
    own_call_.waivers() = context_.caller->waivers();
  }

  // Takes the answer to the plain update.
  void Continue(const absl::Status& answer) {
    if (absl::IsAlreadyExists(answer)) return SettleOutcome(environment_, *context_.caller, token_, done_);
    if (failure_.ok()) return RunTransaction();
    const bool is_too_old =
        rpc::ReasonOf(failure_) == v1::ErrorDetail::NOT_IN_TRANSACTION || absl::IsUnimplemented(failure_);
    done_(is_too_old ? answer : failure_);
  }

 private:
  void RunTransaction() {
    transaction_ = environment_.transactions->Unlisted(
        {.id = token_.transaction(),
         .claims = transaction_ ? transaction_->ClaimsForRepeat() : std::vector<uint64_t>()});
    transaction_->SetPrimary(CollectionId(token_.collection_id()), token_.primary());
    own_call_.Attach(transaction_->ForCall());
    StatementContext inside = context_;
    inside.caller = &own_call_;
    send_(inside, [self = shared_from_this()](absl::StatusOr<v1::RetryRecord> counts) {
      self->own_call_.Attach(nullptr);
      if (!counts.ok()) return self->Failed(counts.status());
      counts->set_of_key_change(true);
      self->transaction_->SendCommit(self->own_call_, *std::move(counts), [self](const auto& outcome, bool) {
        outcome.ok() ? self->done_(outcome) : self->Failed(outcome.status());
      });
    });
  }

  // The plain update comes next in any case. It finds out whether this attempt or another one has committed after all.
  void Failed(const absl::Status& error) {
    transaction_->Fail(error);
    if (!rpc::MayRunAgain(error) && !rpc::IsUnanswered(error)) failure_ = error;
    const auto pause = backoff_.Next(context_.clock().Now(), context_.deadline);
    if (!pause) {
      return done_(rpc::WithReason(Unavailable("the change of the shard key has not ended in time: ", MessageOf(error)),
                                   v1::ErrorDetail::OUTCOME_UNKNOWN));
    }
    environment_.calls->timer->After(*pause, [self = shared_from_this()] {
      self->send_(self->context_, [self](const absl::StatusOr<v1::RetryRecord>& counts) {
        NeedsKeyChange(self->context_, counts.status()) ? self->Continue(counts.status()) : self->done_(counts);
      });
    });
  }

  const StatementContext context_;
  const StatementEnvironment& environment_;
  const frames::Call own_call_;  // other operations of a bulk use the client's call meanwhile
  const SendUpdate send_;
  const UpdateDone done_;
  rpc::Backoff backoff_;
  v1::RecoveryToken token_;
  std::shared_ptr<Transaction> transaction_;
  absl::Status failure_;  // that no repetition cures
};

}  // namespace

bool NeedsKeyChange(const StatementContext& context, const absl::Status& answer) {
  if (context.writer != 0) return false;  // the commit of a transaction names no writer
  return !answer.ok() && rpc::ReasonOf(answer) == v1::ErrorDetail::SHARD_KEY_CHANGED && context.caller != nullptr &&
         context.caller->attachment() == nullptr;
}

void RunKeyChange(StatementContext context, const v1::RetryId& retry, const v1::DocumentId& key,
                  const absl::Status& answer, SendUpdate send, UpdateDone done) {
  context.deadline = context.NextDeadline();  // for beginning another attempt
  std::make_shared<KeyChange>(std::move(context), retry, key, std::move(send), std::move(done))->Continue(answer);
}

}  // namespace terrane::proxy
