#include "proxy/route/moment.h"

#include <algorithm>
#include <utility>

namespace terrane::proxy {
namespace {

constexpr std::chrono::seconds kLongestWorkAtAMoment(1);
// A failover fits into it. Later, shards would have to lay too many old versions over their documents.
constexpr std::chrono::seconds kOldestMoment(5);
// For the other answers of a round. With them, one more round is enough.
constexpr std::chrono::milliseconds kPatienceWithRound(100);

}  // namespace

void Moment::Choose() {
  const MutexLock lock(mutex_);
  if (time_ == 0 && running_ == 0 && !has_answer_) time_ = hybrid_.Next();
}

void Moment::Renew() {
  const MutexLock lock(mutex_);
  time_ = latest_ = 0;
  ++changes_;
  has_answer_ = has_passed_ = false;
  running_ = 0;
  known_until_.clear();
  began_ = clock_.Now();
  worked_ = {};
}

void Moment::Advance(std::function<void(bool)> then) {
  MutexLock lock(mutex_);
  has_passed_ = true;
  lock.unlock();
  Settle(std::move(then));
}

void Moment::Settle(std::function<void(bool)> then) {
  MutexLock lock(mutex_);
  waiting_.push_back(std::move(then));
  const uint64_t changes = changes_;
  const bool must_wait = running_ > 0;
  lock.unlock();
  if (!must_wait) return EndRound(changes);
  timer_.After(kPatienceWithRound, [self = shared_from_this(), changes] { self->EndRound(changes); });
}

void Moment::EndRound(uint64_t changes) {
  MutexLock lock(mutex_);
  if (waiting_.empty() || (changes != changes_ && running_ > 0)) return;
  if (std::exchange(has_passed_, false)) {
    time_ = std::max(hybrid_.Next(), latest_);
    ++changes_;
    running_ = 0;
  }
  const auto waiting = std::exchange(waiting_, {});
  lock.unlock();
  for (const auto& then : waiting) then(true);
}

bool Moment::IsOver(MonotonicTime now) const {
  return worked_ > kLongestWorkAtAMoment || now - began_ > kOldestMoment;
}

Moment::State Moment::state() const {
  const MonotonicTime now = clock_.Now();
  const MutexLock lock(mutex_);
  return {time_, changes_, now - began_, IsOver(now)};
}

absl::StatusOr<Moment::Stamp> Moment::Begin(const std::string& shard) {
  const MonotonicTime now = clock_.Now();
  const MutexLock lock(mutex_);
  if (IsOver(now)) return Stamp();
  // The first shard has not named its time.
  if (time_ == 0 && (running_ > 0 || has_answer_)) return MomentPassed();
  ++running_;
  const auto known = known_until_.find(shard);
  return Stamp{time_, known != known_until_.end() ? known->second : 0, changes_, now - worked_};
}

absl::Status Moment::End(const std::string& shard, const Stamp& stamp, const v1::ReadTimes* times) {
  const bool has_passed = times != nullptr && stamp.time != 0 && times->moment() > stamp.time;
  MutexLock lock(mutex_);
  if (stamp.changes == changes_) {
    --running_;
    has_passed_ = has_passed_ || has_passed;
    if (times != nullptr) {
      known_until_.try_emplace(shard, times->applied());
      latest_ = std::max({latest_, times->moment(), times->applied()});
      worked_ = std::max(worked_, clock_.Now() - stamp.batch_began);
      if (!std::exchange(has_answer_, true) && time_ == 0) time_ = times->moment();
    }
    const bool ends_round = running_ == 0 && !waiting_.empty();
    lock.unlock();
    if (ends_round) EndRound(stamp.changes);
  }
  return has_passed ? MomentPassed() : absl::OkStatus();
}

}  // namespace terrane::proxy
