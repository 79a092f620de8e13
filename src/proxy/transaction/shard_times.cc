#include "proxy/transaction/shard_times.h"

#include <algorithm>
#include <utility>

#include "common/limits/feature_level.h"
#include "proxy/route/background_call.h"
#include "proxy/route/leader_absence.h"
#include "proxy/statement.h"

namespace terrane::proxy {
namespace {

// A round waits twice as long as the slowest shard has last needed, within these bounds.
constexpr std::chrono::nanoseconds kShortestRound = std::chrono::milliseconds(250);
constexpr std::chrono::nanoseconds kLongestRound = std::chrono::seconds(1);
constexpr std::chrono::milliseconds kBetweenRepeatedRounds(50);
constexpr std::chrono::seconds kBetweenAnnouncements(10);

}  // namespace

void ShardTimes::Ask(bool only_reads, Then then) {
  if (!only_reads) return JoinRound(only_reads, std::move(then));
  AskUntilAllAnswer(LeaderAbsence::kLongestElection / kBetweenRepeatedRounds, std::move(then));
}

void ShardTimes::Announce() {
  if (environment_.calls->table->Get()->feature_level() < kVersion02Level) return;
  const MonotonicTime now = environment_.calls->clock->Now();
  MutexLock lock(mutex_);
  if (announced_ && now - *announced_ < kBetweenAnnouncements) return;
  announced_ = now;
  lock.unlock();
  JoinRound(/*only_reads=*/true, [](const auto&) {});
}

void ShardTimes::AskUntilAllAnswer(int rounds_left, Then then) {
  JoinRound(/*only_reads=*/true, [this, rounds_left, then = std::move(then)](const auto& times) {
    if (rounds_left == 0 || !MissesShardOnlyLately(*times)) return then(times);
    environment_.calls->timer->After(kBetweenRepeatedRounds,
                                     [this, rounds_left, then] { AskUntilAllAnswer(rounds_left - 1, then); });
  });
}

bool ShardTimes::MissesShardOnlyLately(const TimesOfShards& times) {
  if (times.written_until.size() == times.map->shards().size()) return false;
  const MonotonicTime lately = environment_.calls->clock->Now() - LeaderAbsence::kLongestElection;
  const MutexLock lock(mutex_);
  for (const auto& [name, endpoints] : times.map->shards()) {
    // A later round may have heard it already.
    const auto since = missed_since_.find(name);
    if (!times.written_until.contains(name) && (since == missed_since_.end() || since->second > lately)) return true;
  }
  return false;
}

void ShardTimes::JoinRound(bool only_reads, Then then) {
  mutex_.lock();
  waiting_.push_back(std::move(then));
  only_reads_ = only_reads_ || only_reads;
  running_ == nullptr ? BeginRoundAndUnlock() : mutex_.unlock();
}

void ShardTimes::BeginRoundAndUnlock() {
  const CallEnvironment* const calls = environment_.calls;
  const auto round = running_ = std::make_shared<Round>(Round{{calls->table->Get()}, std::exchange(waiting_, {})});
  v1::ShardTimeRequest request;
  request.set_only_reads(std::exchange(only_reads_, false));
  std::vector<std::string> asked;
  std::chrono::nanoseconds patience = kShortestRound;
  for (const auto& [name, endpoints] : round->times.map->shards()) {
    Shard& shard = shards_[name];
    if (std::exchange(shard.is_asked, true)) continue;
    asked.push_back(name);
    if (shard.is_silent) continue;
    round->awaited.insert(name);
    patience = std::clamp(2 * shard.took, patience, kLongestRound);
  }
  const bool waits = !round->awaited.empty();
  mutex_.unlock();
  if (waits) {
    const Timer::Id alarm = calls->timer->After(patience, [this, round] { EndRound(round); });
    const MutexLock again(mutex_);
    round->alarm = alarm;
  }
  for (const std::string& shard : asked) {
    const auto answered = [this, round, shard,
                           began = calls->clock->Now()](const absl::StatusOr<v1::ShardTimeResponse>& answer) {
      // An older shard cannot tell, and never will.
      absl::StatusOr<uint64_t> time = 0;
      if (answer.ok()) time = answer->written_until();
      if (!answer.ok() && !absl::IsUnimplemented(answer.status())) time = answer.status();
      Answered(round, shard, time, environment_.calls->clock->Now() - began);
    };
    CallInBackground(calls, shard, kWrittenUntil, request, 2 * kLongestRound, answered);
  }
  if (!waits) EndRound(round);
}

void ShardTimes::Answered(const std::shared_ptr<Round>& round, const std::string& shard,
                          const absl::StatusOr<uint64_t>& time, std::chrono::nanoseconds took) {
  MutexLock lock(mutex_);
  shards_[shard] = {.is_silent = !time.ok(), .took = took};
  if (running_ != round) return;
  if (time.ok()) round->times.written_until[shard] = *time;
  if (round->awaited.erase(shard) == 0 || !round->awaited.empty()) return;
  const Timer::Id alarm = round->alarm;
  lock.unlock();
  environment_.calls->timer->Cancel(alarm);
  EndRound(round);
}

void ShardTimes::EndRound(const std::shared_ptr<Round>& round) {
  mutex_.lock();
  if (running_ != round) return mutex_.unlock();
  running_ = nullptr;
  const auto times = std::make_shared<const TimesOfShards>(std::move(round->times));
  const std::map<std::string, MonotonicTime> missed_before = std::exchange(missed_since_, {});
  for (const auto& [name, endpoints] : times->map->shards()) {
    if (times->written_until.contains(name)) continue;
    const auto before = missed_before.find(name);
    missed_since_[name] = before != missed_before.end() ? before->second : environment_.calls->clock->Now();
  }
  const std::vector<Then> waiting = std::move(round->waiting);
  waiting_.empty() ? mutex_.unlock() : BeginRoundAndUnlock();
  for (const Then& then : waiting) then(times);
}

}  // namespace terrane::proxy
