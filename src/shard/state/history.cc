#include "shard/state/history.h"

#include <algorithm>

#include "common/hybrid_clock.h"
#include "common/transaction_limits.h"
#include "rpc/transaction_errors.h"
#include "shard/state/latches.h"

namespace terrane::shard {
namespace {

absl::Status VersionLost() {
  return rpc::SnapshotUnavailable(
      "so much was written since the transaction began that the shard has dropped old versions");
}

}  // namespace

size_t History::Change::KeyBytes() const {
  constexpr size_t kInHashTable = 32;
  return sizeof(Change) + kInHashTable + shard_key.size() + id.size();
}

size_t History::Change::VersionBytes() const {
  constexpr size_t kShared = 64;
  return before == nullptr ? 0 : before->capacity() + kShared;
}

void History::Reset(uint64_t time) {
  std::lock_guard lock(mutex_);
  while (!changes_.empty()) ForgetOldest();
  horizon_ = std::max(horizon_, time);
}

void History::TurnOn(uint64_t time) {
  std::lock_guard lock(mutex_);
  on_until_ = time + HybridSpan(std::chrono::minutes(10));
}

void History::Record(CopyId copy, const DocumentPlace& place, uint64_t time, std::optional<std::string> before,
                     uint64_t commit_time) {
  std::lock_guard lock(mutex_);
  if (time > on_until_) {
    horizon_ = std::max(horizon_, time);
    return;
  }
  Number& newest = newest_[DocumentLatch(copy, place.first, place.second)];
  changes_.push_back({.copy = copy,
                      .time = commit_time != 0 ? commit_time : time,
                      .entry_time = time,
                      .previous = std::exchange(newest, first_ + changes_.size()),
                      .shard_key = std::string(place.first),
                      .id = std::string(place.second),
                      .before = before ? std::make_shared<const std::string>(*std::move(before)) : nullptr});
  key_bytes_ += changes_.back().KeyBytes();
  version_bytes_ += changes_.back().VersionBytes();
  Shrink();
}

// Versions go first. The keys alone still let a transaction read and change the documents that others have not changed.
void History::Shrink() {
  while (key_bytes_ > most_bytes_ / 2) ForgetOldest();
  for (first_whole_ = std::max(first_whole_, first_); key_bytes_ + version_bytes_ > most_bytes_; ++first_whole_) {
    Change& change = changes_[first_whole_ - first_];
    version_bytes_ -= change.VersionBytes();
    change.version_lost = std::exchange(change.before, nullptr) != nullptr;
  }
}

void History::ForgetOldest() {
  const Change& oldest = changes_.front();
  const auto newest = newest_.find(DocumentLatch(oldest.copy, oldest.shard_key, oldest.id));
  if (newest->second == first_) newest_.erase(newest);
  horizon_ = std::max(horizon_, oldest.time);
  key_bytes_ -= oldest.KeyBytes();
  version_bytes_ -= oldest.VersionBytes();
  changes_.pop_front();
  ++first_;
  if (changes_.empty()) newest_.rehash(0);
}

void History::NoteArrival(CopyId copy, uint64_t time, std::optional<Source> source) {
  std::lock_guard lock(mutex_);
  std::erase_if(arrivals_, [this](const auto& arrival) { return arrival.second.time <= horizon_; });
  arrivals_[copy] = {.time = time, .source = on_wanted_ ? std::move(source) : std::nullopt};
}

void History::NoteLocalArrival(CopyId copy, const KeyRange& range, uint64_t time, CopyId from) {
  std::lock_guard lock(mutex_);
  // An earlier attempt of the move may have come this far too.
  std::erase_if(local_arrivals_, [&](const auto& old) { return old.first == copy && old.second.range == range; });
  local_arrivals_.emplace(copy, LocalArrival{range, time, from});
}

std::vector<History::LocalArrival> History::ArrivedAfter(CopyId copy, uint64_t time,
                                                         std::optional<std::string_view> shard_key) const {
  std::vector<LocalArrival> found;
  std::lock_guard lock(mutex_);
  for (auto [one, end] = local_arrivals_.equal_range(copy); one != end; ++one) {
    if (time < one->second.time && (!shard_key || one->second.range.Contains(*shard_key))) found.push_back(one->second);
  }
  return found;
}

void History::Expire(uint64_t time) {
  std::lock_guard lock(mutex_);
  std::erase_if(local_arrivals_, [&](const auto& old) {
    if (old.second.time + HybridSpan(kTransactionLifetime) >= time) return false;
    horizon_ = std::max(horizon_, old.second.time);
    return true;
  });
  while (!changes_.empty() && changes_.front().time + HybridSpan(kTransactionLifetime) < time) ForgetOldest();
  while (!inherited_.empty() && inherited_.front().arrival + HybridSpan(kTransactionLifetime) < time)
    ForgetOldestInherited();
}

absl::StatusOr<std::shared_ptr<const History>> History::CheckReaches(CopyId copy, uint64_t time) const {
  const auto found = arrivals_.find(copy);
  if (found != arrivals_.end() && time < found->second.time) {
    const Arrival& arrival = found->second;
    if (horizon_ <= arrival.time && arrival.inherited != nullptr) return arrival.inherited;
    if (horizon_ > arrival.time || !arrival.source)
      return rpc::SnapshotUnavailable("a chunk has moved since the transaction began");
    arrival.wanted = true;
    on_wanted_();
    return rpc::ChunkMoving();
  }
  if (time < horizon_)
    return rpc::SnapshotUnavailable("the shard's history does not reach back to the transaction's time");
  return nullptr;
}

const History::Change* History::FirstAfter(CopyId copy, const DocumentPlace& place, uint64_t time) const {
  const auto newest = newest_.find(DocumentLatch(copy, place.first, place.second));
  const Change* found = nullptr;
  for (Number number = newest == newest_.end() ? 0 : newest->second; number >= first_;) {
    const Change& change = changes_[number - first_];
    if (change.entry_time <= time) break;
    if (change.time > time && change.copy == copy && DocumentPlace(change.shard_key, change.id) == place)
      found = &change;
    number = change.previous;
  }
  return found;
}

absl::StatusOr<bool> History::ChangedAfter(CopyId copy, const DocumentPlace& place, uint64_t time) const {
  for (const LocalArrival& arrival : ArrivedAfter(copy, time, place.first)) {
    if (absl::StatusOr<bool> changed = ChangedAfter(arrival.from, place, time); changed.value_or(true)) return changed;
  }
  std::lock_guard lock(mutex_);
  TERRANE_ASSIGN_OR_RETURN(const auto inherited, CheckReaches(copy, time));
  if (inherited != nullptr) {
    if (absl::StatusOr<bool> changed = inherited->ChangedAfter(copy, place, time); changed.value_or(true))
      return changed;
  }
  return FirstAfter(copy, place, time) != nullptr;
}

absl::StatusOr<std::optional<History::Version>> History::At(CopyId copy, const DocumentPlace& place,
                                                            uint64_t time) const {
  for (const LocalArrival& arrival : ArrivedAfter(copy, time, place.first)) {
    if (auto old = At(arrival.from, place, time); !old.ok() || *old) return old;
  }
  std::lock_guard lock(mutex_);
  TERRANE_ASSIGN_OR_RETURN(const auto inherited, CheckReaches(copy, time));
  if (inherited != nullptr) {
    if (auto old = inherited->At(copy, place, time); !old.ok() || *old) return old;
  }
  const Change* const change = FirstAfter(copy, place, time);
  if (change == nullptr) return std::nullopt;
  if (change->version_lost) return VersionLost();
  return change->before;
}

absl::Status History::VisitAfter(CopyId copy, uint64_t time,
                                 const std::function<void(const DocumentPlace&, const Version&)>& visit) const {
  for (const LocalArrival& arrival : ArrivedAfter(copy, time, std::nullopt)) {
    TERRANE_RETURN_IF_ERROR(VisitAfter(arrival.from, time, [&](const DocumentPlace& place, const Version& version) {
      if (arrival.range.Contains(place.first)) visit(place, version);
    }));
  }
  std::unique_lock lock(mutex_);
  TERRANE_ASSIGN_OR_RETURN(const auto inherited, CheckReaches(copy, time));
  if (inherited != nullptr) {
    lock.unlock();
    TERRANE_RETURN_IF_ERROR(inherited->VisitAfter(copy, time, visit));
    lock.lock();
    TERRANE_RETURN_IF_ERROR(CheckReaches(copy, time).status());
  }
  const auto later = std::partition_point(changes_.begin(), changes_.end(),
                                          [time](const Change& one) { return one.entry_time <= time; });
  const Number end = first_ + changes_.size();
  for (Number number = first_ + static_cast<Number>(later - changes_.begin()); number < end; ++number) {
    if (number % kAtOnce == 0) {
      lock.unlock();
      lock.lock();
      TERRANE_RETURN_IF_ERROR(CheckReaches(copy, time).status());
    }
    if (number < first_) continue;  // forgotten meanwhile, and not needed: it counts before the horizon
    const Change& change = changes_[number - first_];
    if (change.copy != copy || change.time <= time) continue;
    if (change.version_lost) return VersionLost();
    visit({change.shard_key, change.id}, change.before);
  }
  return absl::OkStatus();
}

size_t History::bytes() const {
  std::lock_guard lock(mutex_);
  return key_bytes_ + version_bytes_ + inherited_bytes_;
}

}  // namespace terrane::shard
