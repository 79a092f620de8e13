#include "proxy/transaction/evaluated_call.h"

#include <algorithm>

#include "common/limits/entries_name.h"
#include "common/limits/transaction_limits.h"
#include "document/builder.h"
#include "net/rpc/transaction_errors.h"
#include "proxy/route/replaced.h"
#include "proxy/route/too_old.h"
#include "proxy/statement.h"
#include "proxy/transaction/transactions.h"
#include "proxy/write/shard_write.h"

namespace terrane::proxy {

void EvaluatedCall::Begin(std::function<void()> then) {
  transaction_.shard_calls_.Take([&transaction = transaction_, then = std::move(then)]() mutable {
    MutexLock lock(transaction.mutex_);
    const bool needs_times = std::exchange(transaction.needs_times_, false);
    lock.unlock();
    if (!needs_times) return then();
    auto take = [&transaction, then = std::move(then)](const std::shared_ptr<const TimesOfShards>& times) {
      if (const MutexLock again(transaction.mutex_); transaction.state_ == Transaction::State::kOpen)
        transaction.freshness_.emplace(times);
      then();
    };
    // The only shard chooses the time itself.
    if (auto map = transaction.environment_.calls->table->Get(); map->shards().size() < 2)
      return take(std::make_shared<const TimesOfShards>(TimesOfShards{std::move(map)}));
    transaction.environment_.transactions->shard_times().Ask(transaction.only_reads_, std::move(take));
  });
}

absl::Status EvaluatedCall::Wrap(const routing::ChunkRoute& route, uint16_t method,
                                 const google::protobuf::MessageLite& inner, const routing::DocumentNames& names,
                                 google::protobuf::MessageLite* result) {
  result_ = result;
  request.Clear();
  response.Clear();
  *request.mutable_transaction() = transaction_.id_;
  request.set_method(method);
  request.set_may_change_key(true);
  inner.SerializeToString(request.mutable_request());
  MutexLock lock(transaction_.mutex_);
  TERRANE_RETURN_IF_ERROR(transaction_.CheckOpen());
  request.set_time(transaction_.time_);
  if (transaction_.time_ == 0) request.mutable_claims()->Add(transaction_.claims_.begin(), transaction_.claims_.end());
  request.set_claim_ms(static_cast<uint32_t>(transaction_.claim_length_.count()));
  request.set_locking(transaction_.locking_);
  request.set_skips_unchanged(transaction_.skips_unchanged_);
  request.set_freed_values(transaction_.freed_values_);
  if (transaction_.time_ == 0 && transaction_.freshness_) request.set_least_time(transaction_.freshness_->LeastTime());
  if (MayLock()) transaction_.locks_->NoteShard(route.shard);
  request.set_only_reads(transaction_.only_reads_);
  AddOwnChanges(route.shard, names);
  return absl::OkStatus();
}

void EvaluatedCall::AddOwnChanges(const std::string& shard, const routing::DocumentNames& names) {
  const WriteSet::Step step = statement_->step;
  if (step == 0 || transaction_.changes_.LastStepOf(collection_) == 0) return;
  if (!names.empty() && !with_all_own_) {
    request.set_own_is_partial(true);
    return transaction_.changes_.AddNamed(collection_, names, step, &request);
  }
  if (!transaction_.knows_version_02_ || !transaction_.changes_.Exceeds(transaction_.sizes_.sent_again)) {
    transaction_.changes_.AddBetween(collection_, 0, step, nullptr, {SIZE_MAX, SIZE_MAX}, &request);
    return;
  }
  const StatementEnvironment& environment = transaction_.environment_;
  if (!transaction_.sent_) transaction_.sent_.emplace(NameOf(environment.session->Take(1)));
  transaction_.sent_->AddTo(transaction_.changes_, {shard, collection_, step}, environment.calls->table->Get(),
                            transaction_.sizes_.piece, &request);
}

absl::StatusOr<bool> EvaluatedCall::Accept(const routing::ChunkRoute& route) {
  if (!result_->ParseFromString(response.response())) return Internal("the shard's answer cannot be read");
  if (MayLock()) transaction_.locks_->NoteShard(route.shard);  // the transaction may have ended meanwhile
  MutexLock lock(transaction_.mutex_);
  TERRANE_RETURN_IF_ERROR(transaction_.CheckOpen());
  if (request.has_kept() && transaction_.sent_) {
    transaction_.sent_->NoteAnswer(request.kept(), !response.needs_all_own());
    if (response.needs_all_own() || request.kept().more_follow()) return false;
  }
  const auto collides = [this](const v1::EvaluatedChange& change) ABSL_EXCLUSIVE_LOCKS_REQUIRED(transaction_.mutex_) {
    return transaction_.changes_.MayCollide(collection_, change);
  };
  if (request.own_is_partial() &&
      (response.needs_all_own() || std::any_of(response.changes().begin(), response.changes().end(), collides))) {
    with_all_own_ = true;
    return false;
  }
  transaction_.time_ = response.time();
  if (transaction_.freshness_ &&
      !transaction_.freshness_->Holds(*transaction_.environment_.calls->table->Get(), collection_, route.shard,
                                      response.written_until(), response.time()))
    return rpc::SnapshotUnavailable("a shard did not answer when the transaction began, and may have later writes");
  TERRANE_RETURN_IF_ERROR(transaction_.FixNames());
  if (!response.changes().empty()) TERRANE_RETURN_IF_ERROR(AddChanges());
  return true;
}

absl::Status EvaluatedCall::AddChanges() {
  v1::RecoveryToken& primary = transaction_.primary_;
  if (!primary.has_primary()) {
    primary.set_collection_id(collection_.value());
    primary.mutable_primary()->set_shard_key(response.changes(0).shard_key());
    primary.mutable_primary()->set_id(response.changes(0).id());
  }
  WriteSet& changes = transaction_.changes_;
  if (changes.documents() == 0) {
    transaction_.knows_version_02_ = transaction_.environment_.calls->table->Get()->feature_level() >= kVersion02Level;
    v1::WriteAuthor author = transaction_.author_;
    author.set_name(NameOf(transaction_.id_));
    if (transaction_.knows_version_02_) changes.TellWrites(std::move(author));
  }
  changes.NoteName(collection_, name_revision);
  if (response.has_validated_revision()) changes.NoteValidation(collection_, response.validated_revision());
  // The requests of older levels do not return the values.
  changes.NoteEntries(collection_,
                      request.method() == frames::kMethodOf<v1::ShardWriteRequest> ? response.entries_revision() : 0);
  const auto map = transaction_.environment_.calls->table->Get();
  const size_t before = changes.documents();
  for (v1::EvaluatedChange& change : *response.mutable_changes()) {
    transaction_.NoteClaim(change.claim());
    if (change.has_moved()) {
      changes.PassOnRetries(collection_, change);
      const routing::ChunkRoute* const from = map->Find(collection_, change.shard_key());
      const routing::ChunkRoute* const to = map->Find(collection_, change.moved().shard_key());
      const routing::CollectionRoutes* const routes = map->FindCollection(collection_);
      const bool is_one_write =
          (routes != nullptr && routes->spread) || (from != nullptr && to != nullptr && from->shard == to->shard);
      // The shard may hear of the level before the proxy.
      if (map->feature_level() >= kVersion03Level || change.step().part_of() != v1::ChangeNote::NOTHING)
        changes.NoteKeyChange(collection_, is_one_write, &change);
      moved_ = std::move(*change.mutable_moved());
    }
    changes.Put(collection_, &change);
  }
  if (const auto* const routes = map->FindCollection(collection_); routes != nullptr && IsNameOfEntries(routes->name))
    transaction_.entries_ += changes.documents() - before;
  if (transaction_.locking_ == v1::LOCKS_FULLY) transaction_.locks_->BeginRenewals(transaction_.weak_from_this());
  return transaction_.CheckSize();
}

void EvaluatedCall::InsertUnderNewKey(const CallScope& scope, frames::Done done) {
  v1::Change moved = *std::exchange(moved_, std::nullopt);
  NewDocument made{moved.shard_key(), moved.id(), std::move(*moved.mutable_document())};
  // The update has asked the validator, and only it has seen the old document.
  WhenEnded(InsertForUpdate(transaction_.environment_.calls, scope, std::move(made), /*has_moved=*/true),
            [this, done = std::move(done)](absl::Status status) {
              // Otherwise a commit would store the deletion alone.
              if (!status.ok()) transaction_.Fail(status);
              done(std::move(status));
            });
}

absl::Status EvaluatedCall::End(absl::Status status, bool has_same_collection) {
  if (!status.ok()) {
    status = NameTooOldShard(status, "transactions");
    if (absl::IsNotFound(status) && transaction_.time() != 0)
      status = rpc::SnapshotUnavailable("a collection was dropped after the transaction began");
    // Before the snapshot, a statement can look for its collection again.
    if (IsCollectionReplaced(status) && !has_same_collection &&
        (transaction_.time() != 0 || transaction_.environment_.calls->table->Get()->IsReplaced(collection_)))
      status = rpc::SnapshotUnavailable("a collection was dropped, renamed or resharded after the transaction began");
    // A read may fail only because its cursor was closed. Before the snapshot, a dropped collection is just a missing one.
    if (write_ && !absl::IsNotFound(status) && !IsCollectionReplaced(status)) transaction_.Fail(status);
  }
  transaction_.shard_calls_.Pass();
  return status;
}

}  // namespace terrane::proxy
