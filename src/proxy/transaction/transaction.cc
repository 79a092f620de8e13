#include "proxy/transaction/transaction.h"

#include <xxhash.h>

#include <algorithm>

#include "common/base/hybrid_clock.h"
#include "common/limits/feature_level.h"
#include "common/limits/transaction_limits.h"
#include "net/rpc/transaction_errors.h"
#include "proxy/route/routed_call.h"
#include "proxy/statement.h"
#include "proxy/transaction/transactions.h"

namespace terrane::proxy {
namespace {

absl::Status NameHasChanged(std::string_view name) {
  return rpc::SnapshotUnavailable(
      StrCat("collection ", name, " was dropped, renamed or resharded after the transaction began"));
}

}  // namespace

uint64_t NameOf(const v1::RetryId& id) {
  return XXH3_64bits_withSeed(id.session().data(), id.session().size(), static_cast<uint64_t>(id.statement()));
}

InTransaction::~InTransaction() {
  if (step == 0 || step == WriteSet::kLatest) return;
  MutexLock lock(transaction->mutex_);
  transaction->changes_.Unpin(step);
}

Transaction::Transaction(const StatementEnvironment* environment, Options options)
    : environment_(*environment),
      id_(std::move(options.id)),
      began_(environment->calls->clock->Now()),
      locking_(options.locking),
      only_reads_(options.only_reads),
      of_session_(options.of_session),
      skips_unchanged_(options.skips_unchanged),
      freed_values_(options.freed_values),
      author_(std::move(options.author)),
      sizes_(options.sizes),
      most_memory_(options.memory != nullptr ? static_cast<size_t>(options.memory->limit()) : SIZE_MAX),
      locks_(std::make_shared<LockKeeper>(environment->calls, id_)),
      commands_(environment->calls->timer),
      shard_calls_(environment->calls->timer),
      time_(options.time),
      memory_(options.memory),
      needs_times_(options.is_fresh && options.time == 0),
      claims_(std::move(options.claims)),
      claim_length_(options.claim_length),
      contested_(std::move(options.contested)),
      is_repeat_(!claims_.empty()) {}

uint64_t Transaction::time() const {
  MutexLock lock(mutex_);
  return time_;
}

v1::RecoveryToken Transaction::Token() const {
  v1::RecoveryToken token = primary_;
  *token.mutable_transaction() = id_;
  token.set_time(time_);
  return token;
}

std::string Transaction::RecoveryToken() const {
  MutexLock lock(mutex_);
  return primary_.has_primary() ? Token().SerializeAsString() : "";
}

std::vector<uint64_t> Transaction::ClaimsForRepeat() const {
  MutexLock lock(mutex_);
  return rpc::ReasonOf(failure_) == v1::ErrorDetail::WRITE_CONFLICT ? claims_ : std::vector<uint64_t>();
}

void Transaction::PassOnClaims(Options* next) const {
  next->claims = ClaimsForRepeat();
  MutexLock lock(mutex_);
  const std::optional<v1::ErrorDetail> detail = rpc::DetailOf(failure_);
  // A short claim at the first shard is enough for most. It was not, if another write has come between all the same.
  if (next->claims.empty() || !is_repeat_ || !detail || !detail->has_route()) return;
  next->claim_length = claim_length_;
  next->contested = detail->route();
}

// The first request of a transaction takes its claims, before its snapshot. So this one only reads a key without a document.
void Transaction::ClaimAtContested(frames::Done then) {
  MutexLock lock(mutex_);
  const std::optional<v1::Route> contested = std::exchange(contested_, std::nullopt);
  lock.unlock();
  if (!contested) return then(absl::OkStatus());
  using GetCall = ShardCall<v1::ShardGetRequest, v1::ShardGetResponse>;
  const auto caller = std::make_shared<frames::Call>(std::nullopt, std::nullopt, environment_.calls->clock);
  caller->Attach(ForCall());
  const CallScope scope{CollectionId(contested->collection_id()), began_ + environment_.default_deadline, caller.get()};
  const auto get =
      std::make_shared<GetCall>(environment_.calls, scope, contested->range().min(), /*write=*/false, kGet);
  get->request.mutable_key()->set_shard_key(contested->range().min());
  get->request.mutable_key()->set_id(document::EncodeId({document::Type::kUndefined, ""}));
  get->then = [caller, then = std::move(then)](CallEnd, const absl::Status&, GetCall&) { then(absl::OkStatus()); };
  get->Start();
}

std::optional<std::set<std::string>> Transaction::LockedShards() {
  const auto map = environment_.calls->table->Get();
  MutexLock lock(mutex_);
  if (!CheckOpen().ok() && (state_ != State::kCommitting || has_tried_commit_)) return std::nullopt;
  std::set<std::string> shards;
  for (WriteSet::Stretch& stretch : changes_.PlacementIn(*map).value_or(WriteSet::Placement()))
    shards.insert(std::move(stretch.shard));
  return shards;
}

void Transaction::AddLocks(const std::string& shard, v1::ShardLocksRequest* request) {
  const auto map = environment_.calls->table->Get();
  MutexLock lock(mutex_);
  changes_.AddLocksTo(*map, shard, request->mutable_lost());
}

void Transaction::NoteClaim(uint64_t claim) {
  // The first documents that were changed, and room for those of conflicts.
  const size_t most = failure_.ok() ? 32 : 64;
  if (claim == 0 || std::ranges::find(claims_, claim) != claims_.end()) return;
  if (claims_.size() >= most && !failure_.ok()) claims_.erase(claims_.begin());
  if (claims_.size() < most) claims_.push_back(claim);
}

void Transaction::SetPrimary(CollectionId collection, const v1::DocumentId& key) {
  MutexLock lock(mutex_);
  primary_.set_collection_id(collection.value());
  *primary_.mutable_primary() = key;
}

absl::Status Transaction::CheckSize() {
  // With its last version, they fit into a log entry.
  constexpr size_t kMostWritesOfADocument = size_t{24} << 20;
  const auto refuse = [](const auto&... why) {
    return rpc::WithReason(absl::ResourceExhaustedError(StrCat("the transaction ", why...,
                                                               "; nothing was written. Divide it into smaller ones")),
                           v1::ErrorDetail::TRANSACTION_TOO_LARGE);
  };
  const bool is_small = !changes_.Exceeds({kWholeCommitDocuments, kWholeCommitBytes});
  const bool has_too_many_writes = changes_.most_bytes_of_writes() > kMostWritesOfADocument ||
                                   changes_.bytes_of_writes() > std::min(kTransactionBytes, most_memory_ / 2);
  if (has_too_many_writes && locking_ == v1::LOCKS_FULLY) {
    return refuse("overwrites too much of what it has written: change streams need each version, which may take ",
                  kMostWritesOfADocument >> 20, " MiB for one document and ",
                  std::min(kTransactionBytes, most_memory_ / 2) >> 20, " MiB for all");
  }
  if (has_too_many_writes) changes_.ForgetWrites();  // version 0.1 has taken such a transaction
  memory_.Force(static_cast<int64_t>(changes_.MemoryBytes()));
  if (is_small) return absl::OkStatus();
  const size_t most_documents = knows_version_02_ ? kTransactionDocuments : kWholeCommitDocuments;
  if (changes_.documents() > most_documents + (knows_version_02_ ? entries_ : 0))
    return refuse("changes more than ", most_documents, " documents");
  if (!knows_version_02_) return refuse("changes more than ", kWholeCommitBytes >> 20, " MiB of documents");
  if (changes_.document_bytes() > kTransactionBytes)
    return refuse("changes more than ", kTransactionBytes >> 20, " MiB of documents");
  if (changes_.MemoryBytes() > most_memory_)
    return refuse("needs more than the proxy's ", most_memory_ >> 20, " MiB (max-transaction-bytes)");
  return absl::OkStatus();
}

absl::Status Transaction::CheckOpen() {
  if (state_ == State::kOpen && !only_reads_ && environment_.calls->clock->Now() - began_ > kTransactionLifetime) {
    Close(State::kAborted, Aborted("it was open for more than ", kTransactionLifetime.count(), " s"));
  }
  if (state_ == State::kOpen) return absl::OkStatus();
  if (state_ == State::kAborted) return rpc::NoSuchTransaction(MessageOf(failure_));
  return FailedPrecondition(state_ == State::kCommitted ? "the transaction has been committed"
                                                        : "the commit of the transaction has begun");
}

void Transaction::Close(State state, const absl::Status& why) {
  state_ = state;
  failure_ = why;
  claim_length_ = 2 * std::chrono::ceil<std::chrono::milliseconds>(environment_.calls->clock->Now() - began_);
  if (const auto detail = rpc::DetailOf(why)) NoteClaim(detail->claim());
  changes_.Clear();
  sent_.reset();
  // The attempts of a batch have the same id, so a late end would take the claims of the next one.
  if (locking_ != v1::LOCKS_NOTHING) locks_->EndSoon();
  freshness_.reset();
  pass_.reset();
  memory_.Force(0);
  first_shards_.reset();
  names_.reset();
  opened_early_.clear();
  missing_.clear();
}

void Transaction::Fail(const absl::Status& why) {
  MutexLock lock(mutex_);
  if (state_ != State::kOpen) return;
  // The transaction has seen no such collection, so the other document is newer than what it has read.
  const bool overtaken = missing_has_come_ && absl::IsAlreadyExists(why);
  Close(State::kAborted, overtaken ? rpc::WriteConflict(MessageOf(why)) : why);
}

void Transaction::BeginStatement(std::optional<int64_t> index, frames::Done then) {
  commands_.Take([this, self = shared_from_this(), index, then = std::move(then)] {
    MutexLock lock(mutex_);
    const bool enters = of_session_ && statements_ == 0;
    lock.unlock();
    if (!enters) return AdmitStatement(index, then);
    environment_.transactions->gate().Enter([this, self, index, then](std::unique_ptr<TransactionGate::Pass> pass) {
      if (const MutexLock again(mutex_); state_ == State::kOpen) pass_ = std::move(pass);
      AdmitStatement(index, then);
    });
  });
}

void Transaction::AdmitStatement(std::optional<int64_t> index, const frames::Done& then) {
  MutexLock lock(mutex_);
  if (state_ == State::kOpen && index && *index != statements_) {
    Close(State::kAborted, Aborted("a statement has index ", *index, "; expected ", statements_));
  }
  ++statements_;
  absl::Status status = CheckOpen();
  const bool claims_first = status.ok() && contested_;
  lock.unlock();
  if (claims_first) return ClaimAtContested(then);
  if (!status.ok()) commands_.Pass();
  then(std::move(status));
}

void Transaction::SettleTime(frames::Done then) {
  // So a shard whose clock is a little behind still gives later writes later times.
  static constexpr std::chrono::milliseconds kBeforeThePresent{250};
  MutexLock lock(mutex_);
  // Claims must come before the snapshot, and older shards do not tell their times.
  const bool is_left_to_a_shard = !needs_times_ || !claims_.empty() || state_ != State::kOpen ||
                                  environment_.calls->table->Get()->feature_level() < kVersion02Level;
  lock.unlock();
  if (is_left_to_a_shard) return then(absl::OkStatus());
  environment_.transactions->shard_times().Ask(
      only_reads_, [this, self = shared_from_this(), then = std::move(then)](const auto& times) {
        const WallTime present =
            environment_.hybrid != nullptr ? environment_.hybrid->Present() : environment_.calls->clock->Wall();
        MutexLock again(mutex_);
        absl::Status names;
        if (state_ == State::kOpen && !times->written_until.empty() && std::exchange(needs_times_, false)) {
          time_ = std::max(freshness_.emplace(times).LeastTime(), HybridSpan(present - kBeforeThePresent));
          names = FixNames();
        }
        again.unlock();
        then(std::move(names));
      });
}

absl::Status Transaction::EndStatement(absl::Status status) {
  if (!status.ok()) Fail(status);
  {
    MutexLock lock(mutex_);
    if (of_session_ && state_ == State::kOpen && !std::exchange(has_answered_change_, primary_.has_primary()))
      first_shards_ = environment_.calls->table->Get();
    const bool of_document = absl::IsInvalidArgument(failure_) || absl::IsAlreadyExists(failure_);
    if (state_ == State::kAborted && !of_document) {
      status = absl::IsAborted(failure_) && !rpc::MayRunAgain(failure_) ? CheckOpen() : failure_;
    }
  }
  commands_.Pass();
  return status;
}

std::shared_ptr<InTransaction> Transaction::ForCursor() {
  MutexLock lock(mutex_);
  return std::make_shared<InTransaction>(shared_from_this(), changes_.documents() == 0 ? 0 : changes_.Pin());
}

absl::Status Transaction::NoteOpened(std::string_view name,
                                     const absl::StatusOr<std::shared_ptr<const OpenCollection>>& opened) {
  if (!opened.ok() && !absl::IsNotFound(opened.status())) return opened.status();
  MutexLock lock(mutex_);
  if (opened.ok() && missing_.contains(name)) missing_has_come_ = true;
  if (names_ == nullptr) {
    if (state_ == State::kOpen && time_ != 0 &&
        environment_.name_changes->MayHaveChangedAfter(name, time_, *environment_.calls->table->Get())) {
      return rpc::SnapshotUnavailable(
          StrCat("its time is too long ago, or collection ", name, " was dropped, renamed or resharded since"));
    }
    if (!opened.ok() && state_ == State::kOpen) missing_.emplace(name);
    if (!opened.ok()) opened_early_.erase(std::string(name));  // it has lost the name before the snapshot
    if (opened.ok() && state_ == State::kOpen) opened_early_.insert_or_assign(std::string(name), (*opened)->id);
    return opened.status();
  }
  // A collection that was created later has neither name nor id in this map. Its history shows it as empty.
  const routing::CollectionRoutes* const by_id = opened.ok() ? names_->FindCollection((*opened)->id) : nullptr;
  if (names_->FindCollection(name) == by_id) return opened.status();
  return NameHasChanged(name);
}

absl::Status Transaction::FixNames() {
  if (names_ != nullptr) return absl::OkStatus();
  auto names = environment_.calls->table->Get();
  for (const auto& [name, id] : opened_early_) {
    const routing::CollectionRoutes* const now = names->FindCollection(name);
    if (now == nullptr || now->id != id) return NameHasChanged(name);
  }
  names_ = std::move(names);
  opened_early_.clear();
  return absl::OkStatus();
}

}  // namespace terrane::proxy
