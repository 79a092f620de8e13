#include "proxy/transaction/step_owner.h"

#include <limits>
#include <utility>

#include "common/base/random.h"
#include "common/base/status.h"
#include "common/limits/feature_level.h"
#include "proxy/statement.h"

namespace terrane::proxy {
namespace {

constexpr std::chrono::milliseconds kBetweenRenewalsOfStep(1000);
constexpr std::chrono::milliseconds kBetweenContests(20);

}  // namespace

std::shared_ptr<StepOwner> StepOwner::New(const StatementEnvironment* environment) {
  if (environment->calls->table->Get()->feature_level() < kVersion03Level) return nullptr;
  return std::make_shared<StepOwner>(environment, Random::SystemSeed() | 1);
}

void StepOwner::Begin(v1::CatalogStep step, const frames::Done& done, std::function<void(StepOwner&)> look) {
  v1::StepChange change;
  *change.mutable_step() = std::move(step);
  RenewLater(std::move(look));
  Change(v1::StepChange::BEGIN, std::move(change), done);
}

void StepOwner::Close(CollectionId collection, const frames::Done& done) {
  v1::StepChange change;
  change.set_collection_id(collection.value());
  Change(v1::StepChange::CLOSE, std::move(change), done);
}

void StepOwner::Commit(CollectionId primary_collection, const std::string& shard_key, const std::string& id,
                       const frames::Done& done) {
  v1::StepChange change;
  change.mutable_step()->set_primary_collection(primary_collection.value());
  change.mutable_step()->set_primary_shard_key(shard_key);
  change.mutable_step()->set_primary_id(id);
  Change(v1::StepChange::COMMIT, std::move(change), done);
}

void StepOwner::Keep(const frames::Done& done) {
  Change(v1::StepChange::KEEP, {}, done);
}

void StepOwner::Undo(const frames::Done& done) {
  v1::StepChange change;
  change.mutable_step()->set_stage(v1::CatalogStep::COMMITTING);  // or RUNNING
  Change(v1::StepChange::UNDO, std::move(change), done);
}

void StepOwner::Note(CollectionId collection) {
  const MutexLock lock(mutex_);
  noted_.insert(collection);
}

std::set<CollectionId> StepOwner::noted() const {
  const MutexLock lock(mutex_);
  return noted_;
}

bool StepOwner::has_ended() const {
  const MutexLock lock(mutex_);
  return has_ended_;
}

void StepOwner::Change(v1::StepChange::Action action, v1::StepChange change, const frames::Done& done) {
  if (action == v1::StepChange::KEEP || action == v1::StepChange::UNDO) {
    const MutexLock lock(mutex_);
    has_ended_ = true;
  }
  change.set_action(action);
  change.mutable_step()->set_id(id_);
  v1::CatalogStepRequest request;
  *request.mutable_change() = std::move(change);
  AskAboutSteps(environment_, std::move(request),
                [done](absl::Status status, const auto&) { done(std::move(status)); });
}

// The answer does not matter. If the step has ended, the metadata service refuses its next command.
void StepOwner::RenewLater(std::function<void(StepOwner&)> look) {
  const Clock& clock = *environment_.calls->clock;
  auto renew = [weak = weak_from_this(), look = std::move(look), &clock, asked = clock.Now()] {
    const std::shared_ptr<StepOwner> self = weak.lock();
    // A timer that has stopped calls at once.
    if (self == nullptr || self->has_ended() || clock.Now() - asked < kBetweenRenewalsOfStep / 2) return;
    if (look) look(*self);
    if (self->has_ended()) return;
    const auto call = std::make_shared<std::pair<v1::RenewStepRequest, v1::RenewStepResponse>>();
    call->first.set_step(self->id_);
    self->environment_.administer(call->first, &call->second, [call, weak, look](const absl::Status&) {
      if (const std::shared_ptr<StepOwner> owner = weak.lock()) owner->RenewLater(look);
    });
  };
  environment_.calls->timer->After(kBetweenRenewalsOfStep, std::move(renew));
}

bool IsOfOpenTransaction(const routing::CollectionRoutes* routes) {
  return routes != nullptr && routes->unlisted_until_ms == std::numeric_limits<int64_t>::max();
}

void AskAboutSteps(const StatementEnvironment& environment, v1::CatalogStepRequest request,
                   std::function<void(absl::Status, const v1::CatalogStepResponse&)> then) {
  request.set_request_id(NewUniqueBytes());
  const auto call = std::make_shared<std::pair<v1::CatalogStepRequest, v1::CatalogStepResponse>>();
  call->first = std::move(request);
  environment.administer(call->first, &call->second, [call, then = std::move(then)](absl::Status status) {
    then(std::move(status), call->second);
  });
}

void Contest(const StatementEnvironment& environment, const v1::CatalogStepRequest::Contest& contest,
             MonotonicTime deadline, const frames::Done& done) {
  v1::CatalogStepRequest request;
  *request.mutable_contest() = contest;
  const auto answered = [&environment, contest, deadline, done](const absl::Status& status,
                                                                const v1::CatalogStepResponse& response) {
    const CallEnvironment& calls = *environment.calls;
    if (!status.ok()) return done(status);
    if (!response.undecided()) return calls.refresher->Refresh(deadline, done);
    if (calls.in_flight->ended()) return done(Unavailable("this proxy is shutting down"));
    if (calls.clock->Now() >= deadline)
      return done(absl::DeadlineExceededError("the transaction that has created the collection has not ended"));
    calls.timer->After(kBetweenContests,
                       [&environment, contest, deadline, done] { Contest(environment, contest, deadline, done); });
  };
  AskAboutSteps(environment, std::move(request), answered);
}

}  // namespace terrane::proxy
