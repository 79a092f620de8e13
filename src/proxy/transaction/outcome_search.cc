#include "proxy/transaction/outcome_search.h"

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "common/base/mutex.h"
#include "net/rpc/transaction_errors.h"
#include "proxy/route/background_call.h"
#include "proxy/transaction/commit_calls.h"
#include "proxy/transaction/transaction.h"

namespace terrane::proxy {
namespace {

// Between rounds, the proxy looks whether the client still waits, and whether a silent shard has been removed. A round that
// fails doubles the time for the next one.
constexpr std::chrono::nanoseconds kFirstSearchRound = std::chrono::seconds(2);
constexpr std::chrono::nanoseconds kLongestSearchRound = std::chrono::seconds(8);

// Its callbacks keep it alive. Only the calls of one round run at the same time.
class OutcomeSearch : public std::enable_shared_from_this<OutcomeSearch> {
 public:
  using Then = std::function<void(absl::StatusOr<v1::RetryRecord>)>;

  OutcomeSearch(const StatementEnvironment& environment, const frames::Call& call, v1::FindOutcomeRequest request,
                MonotonicTime deadline, Then then)
      : environment_(environment),
        call_(call),
        request_(std::move(request)),
        deadline_(deadline),
        then_(std::move(then)),
        backoff_(environment.calls->retries) {}

  void Start() {
    if (HasLevel()) return Ask({});
    // The proxy of the transaction may have heard of the upgrade earlier.
    WithNewRoutes([this] {
      if (HasLevel()) return Ask({});
      then_(rpc::WithReason(FailedPrecondition("an outcome can be found without its recovery token only after "
                                               "`terrane upgrade finish`"),
                            v1::ErrorDetail::NOT_IN_TRANSACTION));
    });
  }

 private:
  using Positions = std::map<std::string, uint64_t>;  // at which the shards have searched
  struct Round {
    Round(Positions before, size_t missing) : before(std::move(before)), missing(missing) {}
    const Positions before;
    Mutex mutex;
    size_t missing ABSL_GUARDED_BY(mutex);
    Positions positions ABSL_GUARDED_BY(mutex);
    bool has_commit ABSL_GUARDED_BY(mutex) = false;
    bool is_complete ABSL_GUARDED_BY(mutex) = true;  // no record can have escaped
    absl::Status error ABSL_GUARDED_BY(mutex);
    absl::Status too_old ABSL_GUARDED_BY(mutex);
  };

  MonotonicTime Now() const { return environment_.calls->clock->Now(); }
  std::chrono::nanoseconds TimeForRound() const { return std::min(round_length_, deadline_ - Now()); }
  bool HasLevel() const { return environment_.calls->table->Get()->feature_level() >= kVersion03Level; }

  void Ask(Positions before) {
    const auto map = environment_.calls->table->Get();
    if (map->shards().empty()) return Conclude({});
    const auto round = std::make_shared<Round>(std::move(before), map->shards().size());
    const std::chrono::nanoseconds timeout = TimeForRound();
    for (const auto& entry : map->shards()) {
      const ShardName& shard = entry.first;
      CallInBackground(environment_.calls, shard, kFindOutcome, request_, timeout,
                       [self = shared_from_this(), round, shard](absl::StatusOr<v1::FindOutcomeResponse> answer) {
                         self->Answered(*round, shard, std::move(answer));
                       });
    }
  }

  void Answered(Round& round, const std::string& shard, absl::StatusOr<v1::FindOutcomeResponse> answer) {
    MutexLock lock(round.mutex);
    if (round.has_commit) return;
    if (answer.ok() && answer->has_commit()) {
      round.has_commit = true;
      lock.unlock();
      return ApplyOutcome(environment_, std::move(*answer->mutable_commit()), deadline_, then_);
    }
    if (answer.ok()) {
      const auto before = round.before.find(shard);
      if (before == round.before.end() || answer->last_departure() > before->second) round.is_complete = false;
      round.positions[shard] = answer->position();
    } else if (rpc::ReasonOf(answer.status()) == v1::ErrorDetail::OUTCOME_FORGOTTEN) {
      round.too_old = answer.status();
    } else {
      round.error.Update(Annotate(answer.status(), StrCat("shard ", shard)));
    }
    if (--round.missing > 0) return;
    const absl::Status error = round.error;
    const absl::Status too_old = round.too_old;
    // A shard that has been removed in between may have passed the record on.
    const bool is_complete = round.is_complete && round.positions.size() == round.before.size();
    Positions positions = std::move(round.positions);
    lock.unlock();
    if (!error.ok()) return AskLater(error);
    if (!too_old.ok()) return then_(too_old);
    if (is_complete) return Conclude(std::move(positions));
    if (Now() >= deadline_) return GiveUp(Unavailable("chunks keep moving"));
    Ask(std::move(positions));
  }

  void AskLater(const absl::Status& error) {
    const auto pause = backoff_.Next(Now(), deadline_);
    if (!pause || call_.cancelled() || environment_.calls->in_flight->ended()) return GiveUp(error);
    last_error_ = error;
    round_length_ = std::min(2 * round_length_, kLongestSearchRound);
    environment_.calls->refresher->RefreshIfIdle();
    environment_.calls->timer->After(*pause, [self = shared_from_this()] { self->Start(); });
  }

  void Conclude(Positions asked) {
    WithNewRoutes([this, asked = std::move(asked)] {
      const auto map = environment_.calls->table->Get();
      if (!std::ranges::all_of(map->shards(), [&asked](const auto& shard) { return asked.contains(shard.first); }))
        return Ask({});
      const v1::RetryId& id = request_.transaction();
      if (environment_.calls->table->former_names().MayBeLost(id.session(), id.statement())) {
        return then_(rpc::WithReason(FailedPrecondition("the outcome of the transaction is unknown: it was stored with "
                                                        "a dropped collection, on a shard that is removed"),
                                     v1::ErrorDetail::OUTCOME_FORGOTTEN));
      }
      v1::RetryRecord aborted;
      aborted.set_decision(v1::RetryRecord::ABORTED);
      then_(std::move(aborted));
    });
  }

  void WithNewRoutes(std::function<void()> next) {
    environment_.calls->refresher->Refresh(
        Now() + TimeForRound(), [self = shared_from_this(), next = std::move(next)](const absl::Status& status) {
          status.ok() ? next() : self->AskLater(Annotate(status, "the metadata service does not answer"));
        });
  }

  void GiveUp(const absl::Status& why) const {
    // The deadline has cut the last round short, so the one before says more.
    then_(OutcomeIsUnknown(absl::IsDeadlineExceeded(why) && !last_error_.ok() ? last_error_ : why));
  }

  const StatementEnvironment& environment_;
  const frames::Call& call_;
  const v1::FindOutcomeRequest request_;
  const MonotonicTime deadline_;
  const Then then_;
  rpc::Backoff backoff_;
  std::chrono::nanoseconds round_length_ = kFirstSearchRound;
  absl::Status last_error_;
};

}  // namespace

void SearchOutcome(const StatementEnvironment& environment, const frames::Call& call, const v1::RetryId& transaction,
                   uint64_t time, MonotonicTime deadline, std::function<void(absl::StatusOr<v1::RetryRecord>)> then) {
  v1::FindOutcomeRequest request;
  *request.mutable_transaction() = transaction;
  request.set_time(time);
  std::make_shared<OutcomeSearch>(environment, call, std::move(request), deadline, std::move(then))->Start();
}

void RecoverOutcome(const StatementEnvironment& environment, const frames::Call& call, const v1::RecoveryToken& token,
                    std::function<void(absl::StatusOr<v1::RetryRecord>)> then) {
  const MonotonicTime deadline = call.DeadlineOr(environment.default_deadline);
  SettleOutcome(environment, call, token, [=, &environment, &call](const absl::StatusOr<v1::RetryRecord>& settled) {
    if (settled.ok() || rpc::IsUnanswered(settled.status()) || absl::IsInvalidArgument(settled.status()))
      return then(settled);
    // The collection is gone, or closed.
    SearchOutcome(environment, call, token.transaction(), token.time(), deadline,
                  [then, settled](const absl::StatusOr<v1::RetryRecord>& found) {
                    then(AwaitsUpgrade(found.status()) ? settled : found);
                  });
  });
}

bool AwaitsUpgrade(const absl::Status& status) {
  return rpc::ReasonOf(status) == v1::ErrorDetail::NOT_IN_TRANSACTION;
}

}  // namespace terrane::proxy
