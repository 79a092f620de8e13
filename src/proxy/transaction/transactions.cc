#include "proxy/transaction/transactions.h"

#include "common/limits/transaction_limits.h"
#include "document/builder.h"
#include "document/key_encoding.h"
#include "net/rpc/scram.h"
#include "net/rpc/transaction_errors.h"
#include "proxy/statement.h"
#include "proxy/transaction/commit_calls.h"
#include "proxy/transaction/outcome_search.h"

namespace terrane::proxy {
namespace {

// Shards store the key without looking into it, and their order relies on well-formed keys.
bool IsWellFormed(const v1::DocumentId& key, const routing::CollectionRoutes& collection) {
  const auto pattern = collection.shard_key.empty() ? document::ShardKeyPattern()
                                                    : document::ShardKeyPattern::Parse(collection.shard_key);
  const auto has_values = [](std::string_view rest, size_t values, std::optional<size_t> hashed) {
    for (size_t i = 0; i < values; ++i) {
      if (i == hashed ? rest.size() < document::kHashBytes : !document::DecodeKey(&rest).ok()) return false;
      if (i == hashed) rest.remove_prefix(document::kHashBytes);
    }
    return rest.empty();
  };
  return pattern.ok() && has_values(key.id(), 1, std::nullopt) &&
         has_values(key.shard_key(), pattern->paths().size(), pattern->hashed_field());
}

absl::Status WrongRecoveryToken() {
  return InvalidArgument("the recovery token is not one of this transaction; expected that of its last statement");
}

}  // namespace

v1::WriteAuthor AuthorOf(std::string_view session, std::string_view user, int64_t number) {
  constexpr uint8_t kUuidSubtype = 4;
  v1::WriteAuthor author;
  author.set_lsid(document::Builder()
                      .Append("id", document::Value::Binary(session, kUuidSubtype))
                      .Append("uid", document::Value::Binary(rpc::Sha256(user)))
                      .Finish());
  author.set_number(number);
  return author;
}

TransactionGate& Transactions::gate() {
  std::call_once(has_gate_, [this] {
    gate_ = std::make_shared<TransactionGate>(environment_.calls->clock, environment_.calls->timer);
  });
  return *gate_;
}

std::shared_ptr<Transaction> Transactions::Unlisted(Transaction::Options options) {
  if (options.only_reads && options.time != 0) shard_times_.Announce();
  if (options.only_reads) gate().NoteSnapshot();
  options.sizes = sizes_;
  options.memory = &memory_;
  return std::make_shared<Transaction>(&environment_, std::move(options));
}

std::shared_ptr<Turns> Transactions::TurnsOf(CollectionId collection, std::string_view filter) {
  MutexLock lock(mutex_);
  if (turns_.size() >= most_turns_) {
    std::erase_if(turns_, [](const auto& one) { return one.second.expired(); });
    most_turns_ = 2 * turns_.size() + 16;
  }
  std::weak_ptr<Turns>& known = turns_[{collection, std::hash<std::string_view>()(filter)}];
  std::shared_ptr<Turns> turns = known.lock();
  if (turns == nullptr) known = turns = std::make_shared<Turns>(environment_.calls->timer);
  return turns;
}

absl::StatusOr<std::shared_ptr<Transaction>> Transactions::Begin(const v1::RetryId& id, v1::Locking locking,
                                                                 v1::WriteAuthor author, bool follows_mongodb) {
  MutexLock lock(mutex_);
  const auto [found, is_new] = by_session_.try_emplace(id.session());
  if (is_new) found->second = entries_.emplace(entries_.end());
  Entry& entry = *found->second;
  Transaction::Options options{.id = id,
                               .locking = locking,
                               .author = std::move(author),
                               .of_session = true,
                               .skips_unchanged = follows_mongodb,
                               .freed_values = follows_mongodb ? v1::FREED_IS_DUPLICATE : v1::FREED_IS_CONFLICT};
  const std::shared_ptr<Transaction> before = entry.transaction;
  if (before != nullptr) {
    if (id.statement() == before->id().statement()) before->Fail(Aborted("its first statement has come twice"));
    if (id.statement() <= before->id().statement())
      return FailedPrecondition("the session has begun a transaction with this number or a greater one before");
    static const absl::Status replaced = Aborted("its session has begun another one");
    before->Fail(replaced);
    before->PassOnClaims(&options);
    counts_.AddOutcome(*before);
  }
  ++counts_.begun;
  std::shared_ptr<Transaction> transaction = Unlisted(std::move(options));
  entry = {transaction, environment_.calls->clock->Now()};
  entries_.splice(entries_.end(), entries_, found->second);
  const bool sweeps = std::exchange(sweeps_, true);
  lock.unlock();
  if (!sweeps) SweepLater();
  return transaction;
}

absl::StatusOr<std::shared_ptr<Transaction>> Transactions::Find(const v1::RetryId& id) {
  MutexLock lock(mutex_);
  const auto found = by_session_.find(id.session());
  if (found != by_session_.end() && found->second->transaction->id().statement() > id.statement())
    return rpc::NoSuchTransaction("its session has begun one with a greater number, and can have only one at a time");
  if (found == by_session_.end() || found->second->transaction->id().statement() != id.statement()) {
    return rpc::NoSuchTransaction(
        StrCat("this proxy does not know it. It was open for more than ", kTransactionLifetime.count(),
               " s, or began at another proxy, or this one has restarted or needed its memory"));
  }
  found->second->used = environment_.calls->clock->Now();
  entries_.splice(entries_.end(), entries_, found->second);
  return found->second->transaction;
}

void Transactions::Commit(const frames::Call& call, const v1::RetryId& id, std::optional<std::string_view> token,
                          frames::Done done) {
  const absl::StatusOr<std::shared_ptr<Transaction>> known = Find(id);
  if (known.ok()) return (*known)->Commit(call, std::move(done));
  done = [unknown = known.status(), done = std::move(done)](const absl::Status& status) {
    done(rpc::MayRunAgain(status) ? unknown : status);
  };
  if (token.value_or("").empty()) {
    const absl::Status before_upgrade =
        token ? known.status()
              : rpc::WithReason(FailedPrecondition("this proxy does not know the transaction. Until `terrane upgrade "
                                                   "finish`, it cannot tell whether another one has committed it"),
                                v1::ErrorDetail::OUTCOME_FORGOTTEN);
    return SearchOutcome(environment_, call, id, /*time=*/0, call.DeadlineOr(environment_.default_deadline),
                         [before_upgrade, done = std::move(done)](const auto& outcome) {
                           done(AwaitsUpgrade(outcome.status()) ? before_upgrade : StatusOfOutcome(outcome));
                         });
  }
  v1::RecoveryToken parsed;
  if (!parsed.ParseFromString(std::string(*token)) || parsed.transaction().session() != id.session() ||
      parsed.transaction().statement() != id.statement()) {
    return done(WrongRecoveryToken());
  }
  if (environment_.calls->table->Get()->FindCollection(CollectionId(parsed.collection_id())) != nullptr)
    return Recover(call, parsed, std::move(done));
  environment_.calls->refresher->Refresh(call.DeadlineOr(environment_.default_deadline),
                                         [this, &call, parsed, done](const absl::Status& status) {
                                           status.ok() ? Recover(call, parsed, done) : done(OutcomeIsUnknown(status));
                                         });
}

void Transactions::Recover(const frames::Call& call, const v1::RecoveryToken& token, frames::Done done) {
  const auto map = environment_.calls->table->Get();
  const routing::CollectionRoutes* const collection = map->FindCollection(CollectionId(token.collection_id()));
  if (collection != nullptr && !IsWellFormed(token.primary(), *collection)) return done(WrongRecoveryToken());
  RecoverOutcome(environment_, call, token,
                 [done = std::move(done)](const auto& outcome) { done(StatusOfOutcome(outcome)); });
}

void Transactions::Abort(const frames::Call& call, const v1::RetryId& id, frames::Done done) {
  // Clients also abort the transactions that an overload has refused, and they ignore the answer. So that must stay cheap.
  constexpr int kMostSearches = 16;
  constexpr std::chrono::seconds kTimeForSearch{1};
  const absl::StatusOr<std::shared_ptr<Transaction>> known = Find(id);
  if (known.ok()) return (*known)->Abort(std::move(done));
  if (searching_aborts_.fetch_add(1) >= kMostSearches) {
    --searching_aborts_;
    return done(OutcomeIsUnknown(Unavailable("this proxy does not know it, and searches for too many others")));
  }
  const MonotonicTime deadline =
      std::min<MonotonicTime>(call.DeadlineOr(kTimeForSearch), environment_.calls->clock->Now() + kTimeForSearch);
  SearchOutcome(
      environment_, call, id, /*time=*/0, deadline,
      [this, unknown = known.status(), done = std::move(done)](const auto& outcome) {
        --searching_aborts_;
        if (!outcome.ok()) return done(AwaitsUpgrade(outcome.status()) ? unknown : outcome.status());
        done(StatusOfOutcome(outcome).ok() ? FailedPrecondition("the transaction has been committed") : unknown);
      });
}

void Transactions::EndSessions(std::optional<std::string_view> session) {
  const absl::Status why = Aborted("its session was ended");
  MutexLock lock(mutex_);
  if (!session) {
    for (const Entry& entry : entries_) entry.transaction->Fail(why);
  } else if (const auto found = by_session_.find(ToAbsl(*session)); found != by_session_.end()) {
    found->second->transaction->Fail(why);
  }
}

void Transactions::ForgetIdlest(std::string_view why) {
  Transaction& transaction = *entries_.front().transaction;
  transaction.Fail(Aborted(why));
  counts_.AddOutcome(transaction);
  by_session_.erase(transaction.id().session());
  entries_.pop_front();
}

void Transactions::Trim() {
  constexpr int64_t kEntryBytes = 1024;
  MutexLock lock(mutex_);
  while (entries_.size() > 1 &&
         memory_.used() + static_cast<int64_t>(entries_.size()) * kEntryBytes > memory_.limit()) {
    ForgetIdlest("the proxy needed its memory for other transactions (max-transaction-bytes)");
  }
}

bool Transactions::AnyUsedSince(MonotonicTime time) {
  MutexLock lock(mutex_);
  for (auto entry = entries_.rbegin(); entry != entries_.rend() && entry->used >= time; ++entry) {
    if (entry->transaction->IsOpen()) return true;
  }
  return false;
}

bool Transactions::Counts::AddOutcome(const Transaction& transaction) {
  const Transaction::State state = transaction.state();
  if (state == Transaction::State::kOpen || state == Transaction::State::kCommitting) return false;
  ++(state == Transaction::State::kCommitted ? committed : aborted);
  return true;
}

Transactions::Counts Transactions::Count() {
  MutexLock lock(mutex_);
  Counts counts = counts_;
  for (const Entry& entry : entries_) {
    if (!counts.AddOutcome(*entry.transaction)) counts.open.push_back(entry.transaction->id().session());
  }
  return counts;
}

void Transactions::SweepLater() {
  static constexpr std::chrono::seconds kPause{5};
  environment_.calls->timer->After(kPause, [this, asked = environment_.calls->clock->Now()] {
    const MonotonicTime now = environment_.calls->clock->Now();
    MutexLock lock(mutex_);
    while (!entries_.empty() && now - entries_.front().used > kTransactionLifetime + kPause)
      ForgetIdlest("it was open for too long");
    sweeps_ = !entries_.empty() && now - asked > kPause / 2;  // a timer that has stopped calls at once
    if (!sweeps_) return;
    lock.unlock();
    SweepLater();
  });
}

}  // namespace terrane::proxy
