#include "proxy/transaction/commit_calls.h"

#include <algorithm>

#include "common/base/mutex.h"
#include "net/rpc/transaction_errors.h"

namespace terrane::proxy {
namespace {

// The shards hold locks until they hear the outcome, so the proxy tells them also if its client waits no longer.
constexpr std::chrono::seconds kLeastTimeToResolve{1};

void ResolveOnKnownShards(const StatementEnvironment& environment, const std::vector<std::string>& shards,
                          const v1::ResolveEntry& resolve, MonotonicTime deadline, frames::Done done) {
  using ResolveCall = ShardCall<v1::ShardResolveRequest, v1::ShardResolveResponse>;
  struct Answers {
    Answers(size_t missing, frames::Done done) : missing(missing), done(std::move(done)) {}
    Mutex mutex;
    size_t missing ABSL_GUARDED_BY(mutex);
    absl::Status first ABSL_GUARDED_BY(mutex);
    frames::Done done;  // only the last answer uses it
  };
  if (shards.empty()) return done(absl::OkStatus());
  const auto answers = std::make_shared<Answers>(shards.size(), std::move(done));
  for (const std::string& shard : shards) {
    const auto call = std::make_shared<ResolveCall>(environment.calls, CallScope{CollectionId(), deadline}, "",
                                                    /*write=*/true, kResolve);
    call->SendTo(shard);
    *call->request.mutable_entry() = resolve;
    call->then = [answers](CallEnd, const absl::Status& status, ResolveCall&) {
      MutexLock lock(answers->mutex);
      answers->first.Update(status);
      if (--answers->missing > 0) return;
      absl::Status first = std::move(answers->first);
      lock.unlock();
      std::exchange(answers->done, nullptr)(std::move(first));
    };
    call->Start();
  }
}

}  // namespace

std::shared_ptr<CommitCall> NewCommitCall(const StatementEnvironment& environment, const frames::Call* caller,
                                          v1::RecoveryToken token, MonotonicTime deadline, bool may_read_frozen) {
  auto call = std::make_shared<CommitCall>(
      environment.calls, CallScope{CollectionId(token.collection_id()), deadline, caller, may_read_frozen},
      token.primary().shard_key(), /*write=*/true, kCommit);
  call->request.set_allocated_primary(token.release_primary());
  call->request.set_allocated_transaction(token.release_transaction());
  call->request.set_time(token.time());
  return call;
}

absl::Status OutcomeIsUnknown(const absl::Status& why) {
  return rpc::WithReason(Unavailable("the outcome of the transaction is unknown: ", MessageOf(why)),
                         v1::ErrorDetail::OUTCOME_UNKNOWN);
}

bool IsDropped(const StatementEnvironment& environment, uint32_t collection) {
  return environment.calls->table->Get()->FindCollection(CollectionId(collection)) == nullptr;
}

void ResolveOnShards(const StatementEnvironment& environment, const std::vector<std::string>& shards,
                     const v1::ResolveEntry& resolve, MonotonicTime deadline, frames::Done done) {
  deadline = std::max<MonotonicTime>(deadline, environment.calls->clock->Now() + kLeastTimeToResolve);
  const auto is_unknown = [&environment](const std::string& shard) {
    return environment.calls->table->Get()->FindShard(shard) == nullptr;
  };
  if (std::ranges::none_of(shards, is_unknown))
    return ResolveOnKnownShards(environment, shards, resolve, deadline, std::move(done));
  // The shard is removed, or so new that this proxy has not heard of it.
  environment.calls->refresher->Refresh(deadline, [=, &environment](const absl::Status& refreshed) {
    if (!refreshed.ok()) return done(refreshed);
    std::vector<std::string> known = shards;
    std::erase_if(known, is_unknown);
    ResolveOnKnownShards(environment, known, resolve, deadline, done);
  });
}

void ApplyOutcome(const StatementEnvironment& environment, v1::RetryRecord outcome, MonotonicTime deadline,
                  std::function<void(absl::StatusOr<v1::RetryRecord>)> then) {
  if (!outcome.has_prepared()) return then(std::move(outcome));
  const v1::PreparedParts& prepared = outcome.prepared();
  v1::ResolveEntry resolve;
  *resolve.mutable_attempt() = prepared.attempt();
  resolve.set_commit_time(prepared.commit_time());
  ResolveOnShards(environment, {prepared.shards().begin(), prepared.shards().end()}, resolve, deadline,
                  [outcome, then = std::move(then)](const absl::Status& status) {
                    if (status.ok()) return then(outcome);
                    then(rpc::WithReason(
                        Unavailable("a shard has not applied its part of the transaction yet: ", MessageOf(status)),
                        v1::ErrorDetail::OUTCOME_UNKNOWN));
                  });
}

}  // namespace terrane::proxy
