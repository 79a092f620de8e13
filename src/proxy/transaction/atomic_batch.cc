// Runs the operations of one request as a transaction. They do not depend on answers to the client, so the proxy may run
// them again after a conflict.
//
// All attempts, also those of other proxies, have the same id and store their outcome under the same key. So at most one
// commits. That key follows from the request alone, because the attempts may change different documents.
#include <algorithm>
#include <set>

#include "cluster/routing/retry_records.h"
#include "common/base/crc32c.h"
#include "common/limits/transaction_limits.h"
#include "net/rpc/part_status.h"
#include "net/rpc/transaction_errors.h"
#include "proxy/document_handlers.h"
#include "proxy/statement.h"
#include "proxy/transaction/transaction_handlers.h"
#include "proxy/write/earlier_attempts.h"
#include "proxy/write/write.h"

namespace terrane::proxy {
namespace {

absl::Status OfOperation(int index, const absl::Status& error) {
  v1::ErrorDetail detail = rpc::DetailOf(error).value_or(v1::ErrorDetail());
  detail.set_operation(index + 1);
  return rpc::WithDetail(Annotate(error, StrCat("operation ", index + 1)), detail);
}

uint32_t ChecksumOfBatch(const v1::ApplyRequest& request) {
  uint32_t sum = 0;
  for (const auto& one : request.operations()) {
    const ListedStatement listed = StatementOf(one.operation());
    const std::string update = ToBson(request.format(), listed.update, "", v1::ErrorDetail::UNKNOWN).value_or("");
    sum = ChecksumOfListed(request.format(), listed, update, Crc32c(one.collection(), sum));
  }
  return sum;
}

// Its callbacks keep it alive. It does one thing at a time.
class AtomicBatch : public std::enable_shared_from_this<AtomicBatch> {
 public:
  AtomicBatch(const StatementEnvironment* environment, Transactions* transactions, const frames::Call& call,
              const v1::ApplyRequest* request, v1::ApplyResponse* response, frames::Done done)
      : environment_(*environment),
        transactions_(*transactions),
        call_(call),
        request_(*request),
        response_(*response),
        done_(std::move(done)),
        deadline_(call.DeadlineOr(environment->default_deadline)),
        backoff_(environment->calls->retries) {
    *token_.mutable_transaction() =
        request->has_retry() ? request->retry() : environment->session->Take(request->operations_size());
    if (request->has_retry() && environment->calls->table->Get()->feature_level() >= kVersion03Level)
      checksum_ = ChecksumOfBatch(*request);
  }

  // The outcome lies under the first shard key that an operation names. If none does, it lies under a key of nulls in the
  // first collection.
  void ChooseKey(int first) {
    if (first == request_.operations_size()) return Begin();
    NextBulk(first);
    environment_.catalog->Open(bulk_.collection(), deadline_, [self = shared_from_this(), first](const auto& opened) {
      // The collection that had this name may have led an earlier attempt to a key in any other one.
      if (first > 0 && self->HasFormer(self->bulk_.collection())) self->asks_present_ = true;
      if (!opened.ok()) return self->RefuseUnlessCommitted(OfOperation(first, opened.status()));
      const auto frozen = self->asks_frozen_ ? self->environment_.catalog->Frozen(**opened) : nullptr;
      self->met_frozen_ = self->met_frozen_ || frozen != nullptr;
      self->Continue(
          [self, first, collection = frozen != nullptr ? frozen : *opened] { self->ChooseKeyIn(*collection, first); });
    });
  }

 private:
  void ChooseKeyIn(const OpenCollection& collection, int first) {
    const auto choose = [&](std::string shard_key) {
      token_.set_collection_id(collection.id.value());
      name_revision_ = collection.name_revision;
      token_.mutable_primary()->set_shard_key(std::move(shard_key));
      // No document has this id, so the batch shares no latch with other writes.
      const v1::RetryId& id = token_.transaction();
      token_.mutable_primary()->set_id(
          document::EncodeId(document::Value::Binary(StrCat(id.session(), id.statement()), 0)));
    };
    for (int i = 0; i < bulk_.operations_size(); ++i) {
      v1::RetryId retry = bulk_.retry();
      retry.set_statement(retry.statement() + i);
      Write write;
      const absl::Status bad =
          PlanWrite({collection, bulk_.format(), /*now_ms=*/1}, StatementOf(bulk_.operations(i)), retry, &write);
      if (!bad.ok())
        return met_frozen_ ? ChooseAgain(/*asks_frozen=*/false) : RefuseUnlessCommitted(OfOperation(first + i, bad));
      if (!write.inserts() && !write.plan.shard_key) continue;
      choose(write.plan.shard_key.value_or(write.statement.shard_key()));
      return Begin();
    }
    if (first == 0) {
      std::string nulls;
      for (size_t i = 0; i < collection.pattern.paths().size(); ++i)
        nulls += collection.pattern.EncodeField(i, document::ValueView());
      choose(std::move(nulls));
    }
    ChooseKey(first + bulk_.operations_size());
  }

  void ChooseAgain(bool asks_frozen) {
    asks_frozen_ = asks_frozen;
    met_frozen_ = false;
    ChooseKey(0);
  }

  // An attempt from before a resharding has stored its outcome under the key that the old shard keys chose.
  void Begin() {
    if (met_frozen_) {
      former_ = token_;
      return ChooseAgain(/*asks_frozen=*/false);
    }
    UnlessCommitted([self = shared_from_this()] { self->SettleFrozen(); });
  }

  bool HasFormer(std::string_view name) const {
    return environment_.calls->table->former_names().Has(name, environment_.calls->clock->Wall());
  }

  // Answers if an earlier attempt has committed before one of the collections lost its name. Otherwise calls `then`.
  void UnlessCommitted(std::function<void()> then) {
    std::set<std::string_view> names;
    for (const auto& one : request_.operations()) names.insert(one.collection());
    const bool may_have_run = request_.has_retry() || transaction_ != nullptr;
    if (!may_have_run || std::ranges::none_of(names, std::bind_front(&AtomicBatch::HasFormer, this))) return then();
    WhenEnded(FindEarlierCommit({&environment_, nullptr, deadline_, &call_}, {names.begin(), names.end()},
                                token_.transaction(), asks_present_),
              [self = shared_from_this(), then = std::move(then)](const auto& found) {
                if (!found.ok()) return self->done_(found.status());
                *found ? self->Answer(**found, routing::RetryIdOfAnotherWrite()) : then();
              });
  }

  void RefuseUnlessCommitted(const absl::Status& error) {
    if (absl::IsUnavailable(error)) return done_(error);
    UnlessCommitted([self = shared_from_this(), error] { self->done_(error); });
  }

  // Below feature level 21, only the old documents of a resharding can tell.
  void SettleFrozen() {
    const std::optional<v1::RecoveryToken> former = std::exchange(former_, std::nullopt);
    if (!former || former->SerializeAsString() == token_.SerializeAsString()) return Attempt({});
    SettleOutcome(environment_, call_, *former,
                  [self = shared_from_this()](const absl::StatusOr<v1::RetryRecord>& outcome) {
                    // The old documents have just gone. A request that begins now would not ask either.
                    if (rpc::ReasonOf(outcome.status()) == v1::ErrorDetail::OUTCOME_FORGOTTEN) return self->Attempt({});
                    if (!outcome.ok()) return self->done_(outcome.status());
                    outcome->decision() == v1::RetryRecord::COMMITTED ? self->Answer(*outcome, absl::OkStatus())
                                                                      : self->Attempt({});
                  });
  }

  // Whether the collection of the outcome has lost its name.
  bool IsReplaced() const {
    const auto map = environment_.calls->table->Get();
    const routing::CollectionRoutes* const routes = map->FindCollection(CollectionId(token_.collection_id()));
    return routes == nullptr || routes->name_revision != name_revision_;
  }

  // Takes the next operations of one collection.
  void NextBulk(int first) {
    bulk_.Clear();
    results_.Clear();
    bulk_.set_collection(request_.operations(first).collection());
    bulk_.set_format(request_.format());
    *bulk_.mutable_retry() = token_.transaction();
    bulk_.mutable_retry()->set_statement(token_.transaction().statement() + first);
    for (int i = first; i < request_.operations_size() && request_.operations(i).collection() == bulk_.collection();
         ++i) {
      *bulk_.add_operations() = request_.operations(i).operation();
    }
  }

  void Attempt(std::vector<uint64_t> claims) {
    counts_.Clear();
    counts_.set_checksum(checksum_);
    claims_ = claims;
    transaction_ = transactions_.Unlisted({.id = token_.transaction(), .claims = std::move(claims)});
    transaction_->SetPrimary(CollectionId(token_.collection_id()), token_.primary());
    transaction_->WithChanges(
        [this](WriteSet& changes) { changes.NoteName(CollectionId(token_.collection_id()), name_revision_); });
    call_.Attach(transaction_->ForCall());
    RunFrom(0);
  }

  void RunFrom(int first) {
    if (first == request_.operations_size()) {
      call_.Attach(nullptr);
      return transaction_->SendCommit(call_, counts_, [self = shared_from_this()](const auto& outcome, bool) {
        if (!outcome.ok()) return self->Failed(outcome.status());
        self->Answer(*outcome,
                     FailedPrecondition(
                         "a batch with this retry id was refused before, and has written nothing. Take a new id"));
      });
    }
    NextBulk(first);
    DocumentHandlers(&environment_)
        .BulkWrite(call_, &bulk_, &results_, [self = shared_from_this(), first](const absl::Status& status) {
          self->Continue([self, first, status] {
            const absl::Status all = status.ok() ? self->Count(first) : OfOperation(first, status);
            all.ok() ? self->RunFrom(first + self->results_.results_size()) : self->Failed(all);
          });
        });
  }

  absl::Status Count(int first) {
    for (const v1::BulkResult& result : results_.results()) {
      const int index = first + result.index();
      if (result.code() != 0) return OfOperation(index, rpc::StatusOfPart(result));
      const int inserted = result.inserted_id().empty() && result.upserted_id().empty() ? 0 : 1;
      if (request_.operations(index).must_match() && inserted + result.matched() + result.deleted() == 0) {
        return OfOperation(index, FailedPrecondition("no document matches"));
      }
      counts_.set_inserted(counts_.inserted() + inserted);
      counts_.set_matched(counts_.matched() + result.matched());
      counts_.set_modified(counts_.modified() + result.modified());
      counts_.set_deleted(counts_.deleted() + result.deleted());
    }
    return absl::OkStatus();
  }

  void Failed(const absl::Status& error) {
    call_.Attach(nullptr);
    transaction_->Fail(error);
    if (rpc::MayRunAgain(error)) {
      const auto pause = backoff_.Next(environment_.calls->clock->Now(), deadline_);
      if (!pause) return Unanswered(error);
      if (IsReplaced()) return ChooseAgain(/*asks_frozen=*/true);
      // With claims the next attempt waits on the shard, in a queue.
      std::vector<uint64_t> claims = transaction_->ClaimsForRepeat();
      // Its claims are on its first shard. If they have not helped, the winner on another shard may need them.
      if (!claims.empty() && claims == claims_) return YieldClaims(*pause);
      if (!claims.empty()) return Attempt(std::move(claims));
      environment_.calls->timer->After(*pause, [self = shared_from_this()] { self->Attempt({}); });
      return;
    }
    if (rpc::IsUnanswered(error)) return Unanswered(error);
    // An earlier call may have committed, and so caused this error. Or it may still be running.
    SettleOutcome(environment_, call_, token_,
                  [self = shared_from_this(), error](const absl::StatusOr<v1::RetryRecord>& outcome) {
                    outcome.ok() ? self->Answer(*outcome, error) : self->done_(outcome.status());
                  });
  }

  void YieldClaims(std::chrono::nanoseconds pause) {
    transaction_->Abort([self = shared_from_this(), pause](const absl::Status&) {
      self->environment_.calls->timer->After(pause, [self] { self->Attempt(self->claims_); });
    });
  }

  void Answer(const v1::RetryRecord& outcome, const absl::Status& if_aborted) {
    if (!routing::FitsChecksum(outcome, checksum_)) return done_(routing::RetryIdOfAnotherWrite());
    response_.set_inserted(outcome.inserted());
    response_.set_matched(outcome.matched());
    response_.set_modified(outcome.modified());
    response_.set_deleted(outcome.deleted());
    done_(outcome.decision() == v1::RetryRecord::COMMITTED ? absl::OkStatus() : if_aborted);
  }

  void Unanswered(const absl::Status& last) {
    done_(rpc::WithReason(Unavailable("the batch has not ended in time: ", MessageOf(last),
                                      request_.operations_size() > 100
                                          ? ". A long batch needs a longer deadline, or filters with shard key and _id"
                                          : ""),
                          v1::ErrorDetail::OUTCOME_UNKNOWN));
  }

  // A long batch continues on a worker. So it does not delay other requests, and its stack stays small.
  void Continue(std::function<void()> step) {
    constexpr int kFewOperations = 8;
    if (request_.operations_size() <= kFewOperations) return step();
    if (!environment_.executor->Post(std::move(step))) Unanswered(Unavailable("the proxy is overloaded or stopping"));
  }

  const StatementEnvironment& environment_;
  Transactions& transactions_;
  const frames::Call& call_;
  const v1::ApplyRequest& request_;
  v1::ApplyResponse& response_;
  const frames::Done done_;
  const MonotonicTime deadline_;
  rpc::Backoff backoff_;
  v1::RecoveryToken token_;
  uint64_t name_revision_ = 0;  // of the collection of the outcome
  uint32_t checksum_ = 0;
  bool asks_present_ = false;                // as in FindEarlierCommit
  bool asks_frozen_ = request_.has_retry();  // the key is chosen as it was before a resharding
  bool met_frozen_ = false;
  std::optional<v1::RecoveryToken> former_;   // as that choice has made it
  std::shared_ptr<Transaction> transaction_;  // this field and the next ones: of the current attempt
  std::vector<uint64_t> claims_;
  v1::RetryRecord counts_;
  v1::BulkWriteRequest bulk_;
  v1::BulkWriteResponse results_;
};

}  // namespace

void TransactionHandlers::Apply(const frames::Call& call, const v1::ApplyRequest* request, v1::ApplyResponse* response,
                                frames::Done done) const {
  const auto operations = static_cast<size_t>(request->operations_size());
  if (operations == 0 || operations > kWholeCommitDocuments) {
    return done(InvalidArgument("there are ", operations, " operations; expected 1 to ", kWholeCommitDocuments));
  }
  if (request->has_retry()) {
    if (absl::Status bad = CheckRetryId(request->retry()); !bad.ok()) return done(bad);
    if (request->retry().statement() > INT64_MAX - request->operations_size())
      return done(InvalidArgument("retry.statement is too large"));
  }
  std::make_shared<AtomicBatch>(environment_, transactions_, call, request, response, std::move(done))->ChooseKey(0);
}

}  // namespace terrane::proxy
