// Passes the history of a chunk from its former owner to the new one.
#include <algorithm>

#include "ownership/convert.h"
#include "shard/state/history.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

std::vector<History::Want> History::Wanted() const {
  std::lock_guard lock(mutex_);
  std::vector<Want> wanted;
  for (const auto& [copy, arrival] : arrivals_) {
    if (!arrival.wanted || !arrival.source) continue;
    Want& want = wanted.emplace_back(Want{.copy = copy, .shard = arrival.source->shard});
    want.request.set_copy_id(arrival.source->copy.value());
    *want.request.mutable_range() = ToProto(arrival.source->range);
    want.request.set_fence(arrival.source->fence.value());
    want.request.set_most_bytes(std::min(most_bytes_, kUsualBytes) / 8);
  }
  return wanted;
}

v1::ChunkHistory History::Export(const v1::ReadHistoryRequest& request) const {
  const CopyId copy(request.copy_id());
  const KeyRange range = FromProto(request.range());
  v1::ChunkHistory answer;
  size_t bytes = 0;
  std::unique_lock lock(mutex_);
  for (Number number = first_ + changes_.size() - 1; number >= first_; --number) {
    if (number % kAtOnce == 0) {
      lock.unlock();
      lock.lock();
      if (number < first_) break;
    }
    const Change& change = changes_[number - first_];
    if (change.copy != copy || !range.Contains(change.shard_key)) continue;
    bytes += change.KeyBytes() + change.VersionBytes();
    if (change.version_lost || bytes > request.most_bytes()) {
      answer.set_horizon(change.entry_time);
      break;
    }
    v1::ChunkHistory::OldVersion& old = *answer.add_changes();
    old.mutable_place()->set_shard_key(change.shard_key);
    old.mutable_place()->set_id(change.id);
    if (change.before != nullptr) old.set_document(*change.before);
    old.set_time(change.time);
    old.set_entry_time(change.entry_time);
  }
  // What this history has inherited itself is not passed on.
  const auto arrival = arrivals_.find(copy);
  answer.set_horizon(std::max({answer.horizon(), horizon_, arrival == arrivals_.end() ? 0 : arrival->second.time}));
  for (auto [local, end] = local_arrivals_.equal_range(copy); local != end; ++local) {
    if (local->second.range.Overlaps(range)) answer.set_horizon(std::max(answer.horizon(), local->second.time));
  }
  return answer;
}

void History::Inherit(const Want& want, absl::StatusOr<v1::ChunkHistory> answer) {
  std::shared_ptr<History> inherited;
  if (answer.ok()) {
    inherited = std::make_shared<History>(most_bytes_);
    inherited->on_until_ = UINT64_MAX;
    inherited->horizon_ = answer->horizon();
    for (auto old = answer->mutable_changes()->rbegin(); old != answer->mutable_changes()->rend(); ++old) {
      inherited->Record(want.copy, {old->place().shard_key(), old->place().id()}, old->entry_time(),
                        old->has_document() ? std::optional(std::move(*old->mutable_document())) : std::nullopt,
                        old->time());
    }
  }
  std::lock_guard lock(mutex_);
  const auto found = arrivals_.find(want.copy);
  if (found == arrivals_.end()) return;
  Arrival& arrival = found->second;
  // The copy may have arrived again since the question.
  if (!arrival.source || arrival.source->shard != want.shard || arrival.source->fence.value() != want.request.fence())
    return;
  arrival.source.reset();
  if (inherited == nullptr) return;
  inherited_.push_back({want.copy, arrival.time, inherited->bytes()});
  inherited_bytes_ += inherited_.back().bytes;
  arrival.inherited = std::move(inherited);
  while (inherited_bytes_ > most_bytes_ / 4) ForgetOldestInherited();
}

void History::ForgetOldestInherited() {
  const Inherited& oldest = inherited_.front();
  const auto arrival = arrivals_.find(oldest.copy);
  if (arrival != arrivals_.end() && arrival->second.time == oldest.arrival) arrival->second.inherited.reset();
  inherited_bytes_ -= oldest.bytes;
  inherited_.pop_front();
}

}  // namespace terrane::shard
