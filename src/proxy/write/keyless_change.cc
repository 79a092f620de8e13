#include "proxy/write/keyless_change.h"

#include "common/hybrid_clock.h"
#include "document/builder.h"
#include "document/object_id.h"
#include "document/server_timestamps.h"
#include "document/update/update_request.h"
#include "proxy/read/find_plan.h"
#include "proxy/route/replaced.h"
#include "proxy/transaction/transactions.h"
#include "proxy/write/find_first.h"
#include "proxy/write/new_document.h"
#include "rpc/retry_id_lifetime.h"
#include "rpc/transaction_errors.h"

namespace terrane::proxy {

namespace {

// No document has this id. With a hashed key, the outcomes spread over all shards.
v1::RecoveryToken PlaceOfOutcome(const OpenCollection& collection, const v1::RetryId& retry) {
  const auto name = document::Value::Binary(StrCat(retry.session(), retry.statement()));
  v1::RecoveryToken token;
  *token.mutable_transaction() = retry;
  token.set_collection_id(collection.id.value());
  token.mutable_primary()->set_id(document::EncodeId(name));
  for (size_t i = 0; i < collection.pattern.paths().size(); ++i)
    token.mutable_primary()->mutable_shard_key()->append(collection.pattern.EncodeField(i, name));
  return token;
}

// Its callbacks keep it alive. It does one thing at a time.
class KeylessChange : public std::enable_shared_from_this<KeylessChange> {
 public:
  KeylessChange(StatementContext context, Modification m, std::optional<v1::ReturnedDocument> returned,
                PlainChange plain, UpdateDone done)
      : context_(std::move(context)),
        environment_(*context_.environment),
        m_(std::move(m)),
        returned_(std::move(returned)),
        plain_(std::move(plain)),
        done_(std::move(done)),
        own_call_(context_.patient ? std::nullopt : std::optional(context_.deadline), std::nullopt,
                  environment_.calls->clock),
        backoff_(environment_.calls->retries),
        place_(PlaceOfOutcome(*context_.collection, m_.retry)) {
    m_.multi = false;
    own_call_.WatchWrites(context_.caller->write_watch());
    own_call_.SetId(context_.caller->id());
    own_call_.waivers() = context_.caller->waivers();
  }

  void Start() {
    if (context_.caller->attachment() != nullptr) return ChangeOrInsert(context_, done_);
    // The answers also bring the times of all shards, so the snapshot has each write that was acknowledged before.
    FindRetryRecord(context_, m_.retry, [this, self = shared_from_this()](const absl::StatusOr<std::string>& key) {
      if (!key.ok()) return done_(key.status());
      if (key->empty()) return AskReplacedCollection();
      m_.plan.shard_key = *key;
      plain_(context_, m_, done_);
    });
  }

 private:
  // A resharding does not copy the retry records of deleted documents.
  void AskReplacedCollection() {
    const std::shared_ptr<const OpenCollection> frozen = environment_.catalog->Frozen(*context_.collection);
    if (frozen == nullptr) return AwaitTurn();
    SettleOutcome(environment_, own_call_, PlaceOfOutcome(*frozen, m_.retry),
                  [this, self = shared_from_this()](const absl::StatusOr<v1::RetryRecord>& outcome) {
                    const bool is_gone = rpc::ReasonOf(outcome.status()) == v1::ErrorDetail::OUTCOME_FORGOTTEN;
                    is_gone || (outcome.ok() && outcome->decision() != v1::RetryRecord::COMMITTED) ? AwaitTurn()
                                                                                                   : done_(outcome);
                  });
  }

  void AwaitTurn() {
    give_up_ = context_.NextDeadline();
    turns_ = environment_.transactions->TurnsOf(context_.collection->id, m_.filter);
    turns_->Take([self = shared_from_this()] { self->Attempt({}); });
  }

  void Attempt(std::vector<uint64_t> claims) {
    if (context_.caller->cancelled()) return End(absl::CancelledError("the caller went away"));
    if (context_.clock().Now() >= give_up_) return Unanswered(Unavailable("other writes want the same documents"));
    transaction_ = environment_.transactions->Unlisted({.id = m_.retry, .claims = std::move(claims)});
    transaction_->SetPrimary(context_.collection->id, place_.primary());
    own_call_.Attach(transaction_->ForCall());
    StatementContext inside = context_;
    inside.caller = &own_call_;
    ChangeOrInsert(inside, [self = shared_from_this()](const absl::StatusOr<v1::RetryRecord>& counts) {
      self->own_call_.Attach(nullptr);
      counts.ok() ? self->Commit(*counts) : self->Failed(counts.status());
    });
  }

  void ChangeOrInsert(const StatementContext& inside, const UpdateDone& then) {
    Modification change = m_;
    change.upsert = false;
    plain_(inside, change,
           [this, self = shared_from_this(), inside, then](const absl::StatusOr<v1::RetryRecord>& counts) {
             if (!counts.ok() || counts->matched() > 0 || !m_.upsert) return then(counts);
             if (const absl::Status wrong = Insert(inside, then); !wrong.ok()) then(wrong);
           });
  }

  absl::Status Insert(const StatementContext& inside, const UpdateDone& then) const {
    using InsertCall = ShardCall<v1::ShardInsertRequest, v1::ShardInsertResponse>;
    const int64_t now_ms = inside.NowMs();
    const auto collation = document::Collation::OfFilter(m_.filter);
    TERRANE_ASSIGN_OR_RETURN(const document::Filter filter,
                             document::Filter::Parse(document::Collation::RemovedFrom(m_.filter)));
    TERRANE_ASSIGN_OR_RETURN(const document::Update update, m_.kind == v1::ShardModifyRequest::UPDATE
                                                                ? document::ParseUpdateRequest(m_.update, collation)
                                                                : document::Update::Parse(m_.update));
    const std::vector<std::string>& key_paths = inside.collection->pattern.paths();
    bool needs_timestamps = update.is_replacement() && inside.caller->waivers().empty_timestamps &&
                            document::HasEmptyTimestamps(m_.update, key_paths);
    const auto stand_in = [&] {
      needs_timestamps = true;
      return document::TimestampOf(HybridSpan(WallTime(now_ms)));
    };
    TERRANE_ASSIGN_OR_RETURN(const std::string bson, update.ApplyAsUpsert(filter, now_ms, key_paths, stand_in));
    TERRANE_ASSIGN_OR_RETURN(NewDocument made, MakeNewDocument(*inside.collection, v1::BSON, bson, std::nullopt));
    if (needs_timestamps) {
      plain_(inside, UpsertOnShard(made, /*has_new_id=*/!document::FindDirect(bson, "_id")), then);
      return absl::OkStatus();
    }
    v1::RetryRecord counts;
    counts.set_upserted_id(IdOf(made.document));
    if (returned_) counts.mutable_answer()->set_found(returned_->after());
    if (returned_ && returned_->after()) {
      TERRANE_ASSIGN_OR_RETURN(const PlannedProjection projection,
                               PlanProjection(v1::BSON, returned_->projection(), m_.filter, now_ms));
      document::Evaluation evaluation(now_ms, static_cast<uint64_t>(now_ms), collation);
      TERRANE_ASSIGN_OR_RETURN(*counts.mutable_answer()->mutable_document(),
                               projection.parsed.Apply(made.document, filter, &evaluation));
    }
    const auto insert =
        std::make_shared<InsertCall>(environment_.calls, inside.Scope(), made.shard_key, /*write=*/true, kInsert);
    insert->request.set_made_by_update(true);
    v1::Change& change = *insert->request.add_documents();
    change.set_shard_key(std::move(made.shard_key));
    change.set_id(std::move(made.id));
    change.set_document(std::move(made.document));
    insert->then = [counts, then](CallEnd, const absl::Status& status, InsertCall& call) {
      if (!status.ok()) return then(status);
      if (call.response.outcomes(0).code() == 0) return then(counts);
      then(NameDuplicateId(rpc::StatusOfPart(call.response.outcomes(0)), call.request.documents(0).document()));
    };
    insert->Start();
    return absl::OkStatus();
  }

  // Timestamps come from the shard, so it makes the document once more. Nothing matches there, as the snapshot is the same.
  Modification UpsertOnShard(const NewDocument& made, bool has_new_id) const {
    Modification upsert = m_;
    upsert.plan.shard_key = made.shard_key;
    if (!has_new_id) return upsert;
    // The shard key may depend on it.
    document::Builder filter;
    filter.Append("_id", *document::FindDirect(made.document, "_id"));
    for (const document::Field& field : document::Fields(m_.filter)) {
      if (field.name != "_id") filter.AppendElement(field.element);
    }
    upsert.filter = filter.Finish();
    upsert.plan.id = made.id;
    return upsert;
  }

  void Commit(const v1::RetryRecord& counts) {
    v1::RetryRecord record = counts;
    *record.mutable_id() = m_.retry;
    record.set_inserted(counts.upserted_id().empty() ? 0 : 1);
    record.set_expires_ms((context_.HybridPresent() + rpc::kRetryIdProtects * 3 / 2).count());
    transaction_->StandForWrite(record, m_.kind == v1::ShardModifyRequest::REPLACE);
    transaction_->SendCommit(own_call_, counts, [self = shared_from_this()](const auto& outcome, bool) {
      if (!outcome.ok()) return self->Failed(outcome.status());
      self->Decided(outcome, FailedPrecondition("this write was refused before, and has changed nothing"));
    });
  }

  void Failed(const absl::Status& error) {
    transaction_->Fail(error);
    const auto map = environment_.calls->table->Get();
    if (map->IsReplaced(context_.collection->id)) return End(CollectionReplaced());
    if (absl::IsNotFound(error)) return End(error);
    if (rpc::IsUnanswered(error)) return Unanswered(error);
    const auto self = shared_from_this();
    if (!rpc::MayRunAgain(error)) {
      // An earlier attempt may have committed, and so caused this error. Or it may still be running.
      return SettleOutcome(environment_, own_call_, place_,
                           [self, error](const auto& outcome) { self->Decided(outcome, error); });
    }
    // In a queue, the next attempt chooses another document. Claims help only if it is always the same one.
    std::vector<uint64_t> claims = transaction_->ClaimsForRepeat();
    const bool has_lost = rpc::ReasonOf(error) == v1::ErrorDetail::WRITE_CONFLICT;
    const auto pause = has_lost ? std::chrono::milliseconds(1) : backoff_.Next(context_.clock().Now(), give_up_);
    if (!pause) return Unanswered(error);
    if (std::exchange(lost_, claims) != claims) claims.clear();
    environment_.calls->timer->After(*pause, [self, claims] { self->Attempt(claims); });
  }

  void Decided(const absl::StatusOr<v1::RetryRecord>& outcome, const absl::Status& if_aborted) {
    outcome.ok() && outcome->decision() != v1::RetryRecord::COMMITTED ? End(if_aborted) : End(outcome);
  }

  void Unanswered(const absl::Status& last) {
    End(rpc::WithReason(Unavailable("the write has not ended in time: ", MessageOf(last)),
                        v1::ErrorDetail::OUTCOME_UNKNOWN));
  }

  void End(const absl::StatusOr<v1::RetryRecord>& answer) {
    turns_->Pass();
    context_.caller->AddWork(own_call_.TakeWork());
    done_(answer);
  }

  const StatementContext context_;
  const StatementEnvironment& environment_;
  Modification m_;
  const std::optional<v1::ReturnedDocument> returned_;
  const PlainChange plain_;
  const UpdateDone done_;
  const frames::Call own_call_;  // other operations of a bulk use the client's call meanwhile
  rpc::Backoff backoff_;
  const v1::RecoveryToken place_;
  MonotonicTime give_up_{};
  std::shared_ptr<Turns> turns_;
  std::shared_ptr<Transaction> transaction_;
  std::vector<uint64_t> lost_;  // the claims of the attempt before
};

}  // namespace

bool IsKeyless(const StatementContext& context, const Modification& m) {
  if (context.writer != 0) return false;  // the commit of a transaction names no writer
  if (m.plan.shard_key || context.collection->unsharded || context.collection->needs_key) return false;
  return m.upsert || (!m.plan.id && context.caller->attachment() == nullptr &&
                      m.retry.session() != context.environment->session->IdOf(0).session());
}

void RunKeyless(const StatementContext& context, Modification m, std::optional<v1::ReturnedDocument> returned,
                PlainChange plain, UpdateDone done) {
  std::make_shared<KeylessChange>(context, std::move(m), std::move(returned), std::move(plain), std::move(done))
      ->Start();
}

bool NeedsKeyless(const StatementContext& context, const absl::Status& answer) {
  return NeedsKeyChange(context, answer) && !context.collection->unsharded && !context.collection->needs_key;
}

}  // namespace terrane::proxy
