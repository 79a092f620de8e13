#include "shard/state/key_changes.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/numbers.h"
#include "common/base/status.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

constexpr std::string_view kKeyChangeCountRecord = "key_changes";

std::string NameOfKeyChange(uint64_t slot) {
  return StrCat("key_change/", slot);
}

size_t BytesOfKeyChange(const KeyChange& change) {
  constexpr size_t kBytesOfEvents = 200;
  return sizeof(change) + kBytesOfEvents + change.from.size() + change.to.size() + change.id.size();
}

}  // namespace

absl::Status KeyChanges::Load(const storage::ReadView& view, uint64_t now) {
  TERRANE_ASSIGN_OR_RETURN(const auto count, view.GetState(kKeyChangeCountRecord));
  count_ = 0;
  if (count && !absl::SimpleAtoi(*count, &count_)) return DataLoss("the record ", kKeyChangeCountRecord, " is damaged");
  for (uint64_t number = count_ - std::min(count_, slots_); number < count_; ++number) {
    const std::string name = NameOfKeyChange(number % slots_);
    TERRANE_ASSIGN_OR_RETURN(const auto bytes, view.GetState(name));
    v1::KeyChangeRecord record;
    if (!bytes || !record.ParseFromString(*bytes)) return DataLoss("the record ", name, " is missing or damaged");
    Remember(record, now);
  }
  return absl::OkStatus();
}

void KeyChanges::Add(const v1::KeyChangeRecord& record, uint64_t now, storage::ApplyBatch* batch) {
  batch->PutState(NameOfKeyChange(count_++ % slots_), record.SerializeAsString());
  batch->PutState(kKeyChangeCountRecord, StrCat(count_));
  Remember(record, now);
}

std::vector<v1::KeyChangeRecord> KeyChanges::Latest(CollectionId collection, const KeyRange& range,
                                                    size_t most_bytes) const {
  std::vector<v1::KeyChangeRecord> latest;
  const MutexLock lock(mutex_);
  size_t bytes = 0;
  for (auto change = changes_.rbegin(); change != changes_.rend() && bytes < most_bytes; ++change) {
    if (change->collection != collection || !range.Contains(change->from)) continue;
    v1::KeyChangeRecord& record = latest.emplace_back();
    record.set_collection_id(collection.value());
    record.set_from_key(change->from);
    record.set_to_key(change->to);
    record.set_id(change->id);
    record.set_time(change->time);
    bytes += record.ByteSizeLong();
  }
  std::ranges::reverse(latest);
  return latest;
}

void KeyChanges::Remember(const v1::KeyChangeRecord& record, uint64_t now) {
  KeyChange change{CollectionId(record.collection_id()), record.from_key(), record.to_key(), record.id(), record.time(),
                   std::max(now, record.time())};
  const MutexLock lock(mutex_);
  // A change comes again with a checkpoint, or with a chunk that returns.
  if (departures_.contains({change.collection, change.from, change.id, change.time})) return;
  const KeyChange& added = changes_.emplace_back(std::move(change));
  departures_.try_emplace({added.collection, added.from, added.id, added.time}, &added);
  arrivals_.try_emplace({added.collection, added.to, added.id, added.time}, &added);
  last_applied_ = std::max(last_applied_.load(), added.applied);
  for (bytes_ += BytesOfKeyChange(added); bytes_ > most_bytes_;) ForgetOldest();
}

void KeyChanges::ForgetOldest() {
  const KeyChange& oldest = changes_.front();
  departures_.erase({oldest.collection, oldest.from, oldest.id, oldest.time});
  arrivals_.erase({oldest.collection, oldest.to, oldest.id, oldest.time});
  bytes_ -= BytesOfKeyChange(oldest);
  changes_.pop_front();
}

const KeyChange* KeyChanges::First(const Events& events, CollectionId collection, DocumentPlace place, uint64_t after,
                                   uint64_t before) {
  const auto next = events.upper_bound({collection, place.first, place.second, after});
  return next != events.end() && next->first < Event(collection, place.first, place.second, before) ? next->second
                                                                                                    : nullptr;
}

const KeyChange* KeyChanges::Last(const Events& events, CollectionId collection, DocumentPlace place, uint64_t after,
                                  uint64_t before) {
  const auto next = events.lower_bound({collection, place.first, place.second, before});
  if (next == events.begin()) return nullptr;
  const auto& [event, change] = *std::prev(next);
  return event > Event(collection, place.first, place.second, after) ? change : nullptr;
}

bool KeyChanges::HasAny(CollectionId collection) const {
  const MutexLock lock(mutex_);
  const auto first = departures_.lower_bound({collection, "", "", 0});
  return first != departures_.end() && first->second->collection == collection;
}

std::vector<KeyChange> KeyChanges::Departures(CollectionId collection, uint64_t time, DocumentPlace after,
                                              std::optional<DocumentPlace> until, size_t most) const {
  std::vector<KeyChange> found;
  const MutexLock lock(mutex_);
  for (auto next = departures_.upper_bound({collection, after.first, after.second, UINT64_MAX});
       next != departures_.end() && found.size() < most; ++next) {
    const KeyChange& change = *next->second;
    if (change.collection != collection || (until && change.place() > *until)) break;
    if (change.applied > time) found.push_back(change);
  }
  return found;
}

std::optional<KeyChange> KeyChanges::LastDeparture(CollectionId collection, DocumentPlace place) const {
  const MutexLock lock(mutex_);
  const KeyChange* const last = Last(departures_, collection, place, 0);
  return last == nullptr ? std::nullopt : std::optional(*last);
}

std::string KeyChanges::KeyAt(CollectionId collection, DocumentPlace place, uint64_t time) const {
  const MutexLock lock(mutex_);
  for (uint64_t before = UINT64_MAX;
       const KeyChange* const arrival = Last(arrivals_, collection, place, time, before);) {
    place = arrival->place();
    before = arrival->time;
  }
  return std::string(place.first);
}

std::vector<std::string> KeyChanges::KeysAfter(CollectionId collection, DocumentPlace place, uint64_t time) const {
  std::vector<std::string> keys;
  const MutexLock lock(mutex_);
  const KeyChange* departure = First(departures_, collection, place, time);
  // Then the document that has left was elsewhere at that time.
  if (departure != nullptr && First(arrivals_, collection, place, time, departure->time) != nullptr) return keys;
  for (; departure != nullptr;
       departure = First(departures_, collection, {departure->to, place.second}, departure->time))
    keys.push_back(departure->to);
  return keys;
}

}  // namespace terrane::shard
