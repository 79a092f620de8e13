#include "proxy/mongo/catalog/uncommitted.h"

#include <memory>
#include <set>
#include <utility>

#include "common/limits/feature_level.h"
#include "common/limits/transaction_limits.h"
#include "net/rpc/transaction_errors.h"
#include "proxy/mongo/admin.h"
#include "proxy/statement.h"
#include "proxy/transaction/step_owner.h"

namespace terrane::mongo {
namespace {

using proxy::StepOwner;
using proxy::Transaction;
using CollectionContest = v1::CatalogStepRequest::Contest;

const proxy::StatementEnvironment& EnvironmentOf(const Command& command) {
  return command.shared.proxy.documents->environment();
}

// In version 0.1, what a transaction creates is no part of it.
bool CreatesInTransaction(const Command& command) {
  return command.transaction != nullptr && command.FollowsMongoDb();
}

Task ListForAll(Command& command, const std::string& collection) {
  v1::ConfigureCollectionRequest request;
  v1::ConfigureCollectionResponse response;
  request.set_name(collection);
  request.set_lists(true);
  const absl::Status status = co_await CallAdminAsProxy(command, request, &response);
  co_return IsMissingCollection(status) ? absl::OkStatus() : status;
}

// Returns false if the transaction has no outcome yet.
bool EndStepOf(Transaction& transaction, StepOwner& step, const frames::Done& done) {
  const Transaction::State state = transaction.CheckedState();
  if (state == Transaction::State::kCommitted) step.Keep(done);
  if (state == Transaction::State::kAborted) step.Undo(done);
  return state == Transaction::State::kCommitted || state == Transaction::State::kAborted;
}

Task ContestFor(Command& command, const std::string& collection, CollectionContest::Wish wish, uint64_t step) {
  const auto map = command.shared.proxy.routes->Get();
  const routing::CollectionRoutes* const routes = map->FindCollection(collection);
  if (!proxy::IsOfOpenTransaction(routes)) co_return absl::OkStatus();
  CollectionContest contest;
  contest.set_collection_id(routes->id.value());
  contest.set_wish(wish);
  contest.set_step(step);
  TERRANE_CO_RETURN_IF_ERROR(co_await CallbackOnLoop([&](const frames::Done& done) {
    proxy::Contest(EnvironmentOf(command), contest, command.DeadlineOr(kTransactionLifetime), done);
  }));
  if (step != 0) command.transaction->step()->Note(routes->id);
  co_return absl::OkStatus();
}

// A transaction that changes no document needs an outcome too. Returns false if none of its collections is left for that.
bool ChoosePrimary(const Command& command, const StepOwner& step, Transaction* transaction) {
  for (const CollectionId id : step.noted()) {
    const auto collection = command.shared.proxy.catalog->Known(id).value_or(nullptr);
    if (collection == nullptr) continue;
    const absl::StatusOr<std::string> key = collection->pattern.EncodeWithNulls(kEmptyDocument);
    if (!key.ok()) continue;
    v1::DocumentId primary;
    primary.set_shard_key(*key);
    primary.set_id(document::EncodeId({Type::kNull, ""}));
    transaction->SetPrimary(id, primary);
    return true;
  }
  return false;
}

// The outcome of a transaction lies with its first change. So it is gone if the undo has dropped that collection.
Task WasUndone(Command& command, bool* was_undone) {
  v1::CatalogStepRequest request;
  *request.mutable_find_transaction() = *command.transaction_id;
  co_return co_await CallbackOnLoop([&](const frames::Done& done) {
    proxy::AskAboutSteps(EnvironmentOf(command), request, [was_undone, done](absl::Status status, const auto& found) {
      *was_undone = status.ok() && found.step().stage() == v1::CatalogStep::UNDONE;
      done(std::move(status));
    });
  });
}

}  // namespace

Task JoinStep(Command& command, uint64_t* step) {
  *step = 0;
  if (!CreatesInTransaction(command)) co_return absl::OkStatus();
  std::shared_ptr<StepOwner> owner = command.transaction->step();
  const bool begins = owner == nullptr;
  if (begins) owner = StepOwner::New(&EnvironmentOf(command));
  if (owner != nullptr) *step = owner->id();
  if (owner == nullptr || !begins) co_return absl::OkStatus();
  command.transaction->SetStep(owner);
  v1::CatalogStep record;
  record.set_kind(v1::CatalogStep::TRANSACTION);
  record.set_what("the end of a transaction");
  *record.mutable_transaction() = command.transaction->id();
  // A transaction also ends without a command: by an error, with its session, or after its time.
  const std::function<void(StepOwner&)> look = [weak = command.transaction->weak_from_this()](StepOwner& own) {
    if (const std::shared_ptr<Transaction> transaction = weak.lock())
      EndStepOf(*transaction, own, [](const absl::Status&) {});
  };
  co_return co_await CallbackOnLoop([&](const frames::Done& done) { owner->Begin(record, done, look); });
}

int64_t UnlistedUntil(const Command& command) {
  const proxy::Entrance& proxy = command.shared.proxy;
  if (!CreatesInTransaction(command) || proxy.routes->Get()->feature_level() != kVersion02Level) return 0;
  return (proxy.hybrid_clock->Present() + kTransactionLifetime).count();
}

Task NoteCreation(Command& command, bool is_new) {
  if (const auto step = command.transaction != nullptr ? command.transaction->step() : nullptr) {
    TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
    const auto map = command.shared.proxy.routes->Get();
    const routing::CollectionRoutes* const routes = map->FindCollection(command.collection);
    // If it is another one by now, the transaction has lost its own and cannot commit.
    if (routes != nullptr && (is_new || !proxy::IsOfOpenTransaction(routes))) step->Note(routes->id);
    co_return absl::OkStatus();
  }
  if (is_new && UnlistedUntil(command) != 0) command.transaction->NoteCreated(command.collection);
  if (is_new || !MayBeUncommitted(command, command.collection) || MustContest(command) ||
      (command.transaction != nullptr && command.transaction->created().contains(command.collection)))
    co_return absl::OkStatus();
  co_return co_await ListForAll(command, command.collection);
}

bool MustContest(const Command& command) {
  const auto map = command.shared.proxy.routes->Get();
  const routing::CollectionRoutes* const routes = map->FindCollection(command.collection);
  if (!proxy::IsOfOpenTransaction(routes)) return false;
  const auto step = command.transaction != nullptr ? command.transaction->step() : nullptr;
  return step == nullptr || !step->noted().contains(routes->id);
}

Task Contest(Command& command) {
  uint64_t step = 0;
  TERRANE_CO_RETURN_IF_ERROR(co_await JoinStep(command, &step));
  co_return co_await ContestFor(command, command.collection,
                                step != 0 ? CollectionContest::SHARE : CollectionContest::USE, step);
}

Task PrepareCreations(Command& command) {
  TERRANE_CO_RETURN_IF_ERROR(co_await ListCreatedCollections(command));
  const auto transaction = command.shared.proxy.transactions->Find(*command.transaction_id).value_or(nullptr);
  const std::shared_ptr<StepOwner> step = transaction != nullptr ? transaction->step() : nullptr;
  if (step == nullptr || transaction->CheckedState() != Transaction::State::kOpen) co_return absl::OkStatus();
  v1::RecoveryToken token;
  const bool has_outcome =
      (!transaction->RecoveryToken().empty() || ChoosePrimary(command, *step, transaction.get())) &&
      token.ParseFromString(transaction->RecoveryToken());
  const absl::Status status = co_await CallbackOnLoop([&](const frames::Done& done) {
    if (!has_outcome) return step->Keep(done);
    step->Commit(CollectionId(token.collection_id()), token.primary().shard_key(), token.primary().id(), done);
  });
  if (rpc::ReasonOf(status) != v1::ErrorDetail::STEP_ENDED) co_return status;
  const absl::Status conflict = rpc::WriteConflict("the transaction has lost a collection that it had created");
  transaction->Fail(conflict);
  // Another command may have committed it meanwhile, and ended the step.
  if (transaction->state() != Transaction::State::kAborted) co_return absl::OkStatus();
  co_return co_await EndCreations(command, conflict);
}

Task EndCreations(Command& command, absl::Status status) {
  if (rpc::ReasonOf(status) == v1::ErrorDetail::OUTCOME_FORGOTTEN &&
      command.shared.proxy.routes->Get()->feature_level() >= kVersion03Level) {
    bool was_undone = false;
    const absl::Status asked = co_await WasUndone(command, &was_undone);
    if (asked.ok() && was_undone) co_return rpc::NoSuchTransaction("the collections that it had created are removed");
  }
  const auto transaction = command.shared.proxy.transactions->Find(*command.transaction_id).value_or(nullptr);
  const std::shared_ptr<StepOwner> step = transaction != nullptr ? transaction->step() : nullptr;
  if (step == nullptr) co_return status;
  const absl::Status ended = co_await CallbackOnLoop([&](const frames::Done& done) {
    if (!EndStepOf(*transaction, *step, done)) done(absl::OkStatus());
  });
  // After an error, the metadata service ends the step, and the routes arrive later.
  if (rpc::IsUnanswered(ended)) co_return status;
  const absl::Status refreshed = co_await RefreshRoutes(command);
  refreshed.IgnoreError();
  co_return status;
}

Task ListCreatedCollections(Command& command) {
  const auto transaction = command.shared.proxy.transactions->Find(*command.transaction_id);
  if (!transaction.ok()) co_return absl::OkStatus();
  const std::set<std::string> created = (*transaction)->created();
  for (const std::string& name : created) TERRANE_CO_RETURN_IF_ERROR(co_await ListForAll(command, name));
  co_return absl::OkStatus();
}

bool MayBeUncommitted(const Command& command, const std::string& collection) {
  const auto map = command.shared.proxy.routes->Get();
  const routing::CollectionRoutes* const routes = map->FindCollection(collection);
  return routes != nullptr && routes->unlisted_until_ms != 0 &&
         routes->unlisted_until_ms > command.shared.proxy.hybrid_clock->Present().count();
}

Task IsUncommitted(Command& command, const std::string& collection, bool* is_uncommitted) {
  *is_uncommitted = false;
  if (!MayBeUncommitted(command, collection)) co_return absl::OkStatus();
  TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));  // the transaction may just have ended
  // Or its proxy has died after the commit.
  TERRANE_CO_RETURN_IF_ERROR(co_await ContestFor(command, collection, CollectionContest::LOOK, 0));
  *is_uncommitted = command.shared.proxy.routes->Get()->FindCollection(collection) == nullptr;
  if (!MayBeUncommitted(command, collection)) co_return absl::OkStatus();
  v1::FindOneRequest request;
  v1::FindOneResponse response;
  request.set_collection(collection);
  const absl::Status status = co_await command.Call(&proxy::DocumentHandlers::FindOne, request, &response);
  // In doubt it is listed, so that no dump misses documents.
  *is_uncommitted = IsMissingCollection(status) || (status.ok() && !response.found());
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
