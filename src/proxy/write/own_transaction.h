// A transaction that the proxy runs for plain writes. This header includes gRPC.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <utility>

#include "proxy/transaction/transactions.h"
#include "proxy/write/shard_write.h"

namespace terrane::proxy {

// All its attempts store their outcome in the same place.
class OwnTransaction {
 public:
  OwnTransaction(const WriteContext& context, v1::RecoveryToken place)
      : environment_(*context.environment),
        caller_(*context.caller),
        call_(context.patient ? std::nullopt : std::optional(context.deadline), std::nullopt, &context.clock()),
        inside_(context),
        place_(std::move(place)),
        backoff_(environment_.calls->retries) {
    call_.WatchWrites(context.caller->write_watch());
    call_.SetId(context.caller->id());
    call_.SetUser(context.caller->user());
    call_.waivers() = context.caller->waivers();
    inside_.caller = &call_;
  }

  // For a search: with clocks far apart, the time of the first shard could hide a match on another one.
  // With `skips_unchanged`, a driver's write leaves a document alone that it does not change, and no retry record.
  void AskShardsForTimes(bool skips_unchanged = true) {
    is_fresh_ = true;
    skips_unchanged_ = skips_unchanged;
  }
  // For an attempt that has only read so far.
  void MoveOutcome(std::string_view shard_key, std::string_view id) {
    place_.mutable_primary()->mutable_shard_key()->assign(shard_key);
    place_.mutable_primary()->mutable_id()->assign(id);
    attempt_->SetPrimary(CollectionId(place_.collection_id()), place_.primary());
  }

  // Where an attempt claims the documents that the one before has lost. A search may begin at another shard than theirs.
  enum class Claims { kNowhere, kAtFirstShard, kWhereLost };
  // `time`: as in Transaction::Options.
  Task<bool> Begin(Claims claims, uint64_t time = 0) {
    Transaction::Options options{.id = place_.transaction(), .time = time};
    if (claims != Claims::kNowhere && attempt_ != nullptr) attempt_->PassOnClaims(&options);
    if (claims != Claims::kWhereLost) options.contested.reset();
    // No commit checks such a document, so it must have been read in a snapshot that has all acknowledged writes.
    options.skips_unchanged = skips_unchanged_ && call_.waivers().unchanged_locks;
    options.is_fresh = is_fresh_ || options.contested;  // that shard then chooses the time
    has_claims_ = !options.claims.empty();
    attempt_ = environment_.transactions->Unlisted(std::move(options));
    attempt_->SetPrimary(CollectionId(place_.collection_id()), place_.primary());
    attempt_->WithChanges([this](WriteSet& changes) {
      changes.SetWriter(inside_.collection->id, inside_.writer);
      changes.NoteName(inside_.collection->id, inside_.collection->name_revision);
    });
    call_.Attach(attempt_->ForCall());
    co_return co_await Callback<bool>(
        [&](auto then) { attempt_->ClaimAtContested([then](const absl::Status&) { then(true); }); });
  }
  // The context for the statements of the attempt.
  const WriteContext& inside() const { return inside_; }
  // Returns the stored outcome. After an error, the attempt is over.
  Task<Counts> Commit(Counts counts) {
    call_.Attach(nullptr);
    if (counts.ok()) {
      counts = co_await Callback<Counts>([&](auto then) {
        attempt_->SendCommit(call_, *counts, [this, then](const Counts& outcome, bool is_in_doubt) {
          is_in_doubt_ = is_in_doubt;
          then(outcome);
        });
      });
    }
    caller_.NoteWriteTime(call_.write_time());
    if (!counts.ok()) attempt_->Fail(counts.status());
    // Writes that kept their claims between attempts, on different shards, could keep each other out for ever.
    if (has_claims_ && !counts.ok())
      co_await Callback<bool>([&](auto then) { attempt_->Abort([then](const absl::Status&) { then(true); }); });
    co_return counts;
  }
  void GiveUp(const absl::Status& why) {
    call_.Attach(nullptr);
    attempt_->Fail(why);
  }
  // Whether the last commit may be stored despite its error.
  bool is_in_doubt() const { return is_in_doubt_; }
  // As SettleOutcome.
  Task<Counts> Settle(const v1::RecoveryToken& place) {
    co_return co_await Callback<Counts>([&](auto then) { SettleOutcome(environment_, call_, place, then); });
  }
  // False: the next attempt would begin too late. `pause`: nullopt for a growing one.
  Task<bool> Pause(MonotonicTime give_up, std::optional<std::chrono::nanoseconds> pause = std::nullopt) {
    if (!pause) pause = backoff_.Next(inside_.clock().Now(), give_up);
    if (!pause || environment_.calls->in_flight->ended()) co_return false;
    co_return co_await Callback<bool>(
        [&](auto then) { environment_.calls->timer->After(*pause, [then] { then(true); }); });
  }

  Transaction& attempt() const { return *attempt_; }
  const v1::RecoveryToken& place() const { return place_; }
  SearchWork TakeWork() const { return call_.TakeWork(); }

 private:
  const StatementEnvironment& environment_;
  const frames::Call& caller_;
  const frames::Call call_;  // other statements of a list use the client's call meanwhile
  WriteContext inside_;
  v1::RecoveryToken place_;
  rpc::Backoff backoff_;
  std::shared_ptr<Transaction> attempt_;
  bool is_in_doubt_ = false;
  bool has_claims_ = false;
  bool is_fresh_ = false;
  bool skips_unchanged_ = false;
};

}  // namespace terrane::proxy
