#include "shard/state/dropped_records.h"

#include <absl/strings/numbers.h>

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/status.h"

namespace terrane::shard {
namespace {

constexpr std::string_view kFirstDroppedName = "dropped";

std::string NameOfDropped(uint64_t number) {
  return StrCat(kFirstDroppedName, "/", number);
}

}  // namespace

absl::Status DroppedRecords::Load(const storage::ReadView& view) {
  uint64_t first = 0;
  TERRANE_ASSIGN_OR_RETURN(const std::optional<std::string> text, view.GetState(kFirstDroppedName));
  if (text && !absl::SimpleAtoi(*text, &first)) return DataLoss("the record ", kFirstDroppedName, " is damaged");
  std::deque<Kept> kept;
  std::map<CopyId, CollectionId> collections;
  for (terrane::v1::DropCopy drop;;) {
    const std::string name = NameOfDropped(first + kept.size());
    TERRANE_ASSIGN_OR_RETURN(const std::optional<std::string> bytes, view.GetState(name));
    if (!bytes) break;
    if (!drop.ParseFromString(*bytes)) return DataLoss("the record ", name, " is damaged");
    kept.push_back({CopyId(drop.copy_id()), drop.retries_until_ms()});
    collections[kept.back().copy] = CollectionId(drop.collection_id());
  }
  const MutexLock lock(mutex_);
  first_number_ = first;
  kept_ = std::move(kept);
  collections_ = std::move(collections);
  return absl::OkStatus();
}

void DroppedRecords::Add(const terrane::v1::DropCopy& drop, storage::ApplyBatch* batch) {
  const MutexLock lock(mutex_);
  if (!collections_.emplace(CopyId(drop.copy_id()), CollectionId(drop.collection_id())).second) return;
  batch->PutState(NameOfDropped(first_number_ + kept_.size()), drop.SerializeAsString());
  kept_.push_back({CopyId(drop.copy_id()), drop.retries_until_ms()});
}

std::vector<CopyId> DroppedRecords::TakeExpired(int64_t before_ms, storage::ApplyBatch* batch) {
  const MutexLock lock(mutex_);
  std::vector<CopyId> expired;
  for (; !kept_.empty() && kept_.front().until_ms < before_ms; kept_.pop_front()) {
    expired.push_back(kept_.front().copy);
    collections_.erase(expired.back());
    batch->DeleteState(NameOfDropped(first_number_++));
  }
  if (!expired.empty()) batch->PutState(kFirstDroppedName, StrCat(first_number_));
  return expired;
}

bool DroppedRecords::HasExpired(int64_t before_ms) const {
  const MutexLock lock(mutex_);
  return !kept_.empty() && kept_.front().until_ms < before_ms;
}

bool DroppedRecords::Has(CopyId copy) const {
  const MutexLock lock(mutex_);
  return collections_.contains(copy);
}

std::vector<CopyId> DroppedRecords::Copies() const {
  const MutexLock lock(mutex_);
  std::vector<CopyId> copies;
  copies.reserve(kept_.size());
  for (const Kept& one : kept_) copies.push_back(one.copy);
  return copies;
}

std::vector<CopyId> DroppedRecords::CopiesOf(CollectionId collection) const {
  const MutexLock lock(mutex_);
  std::vector<CopyId> copies;
  for (const auto& [copy, its_collection] : collections_) {
    if (its_collection == collection) copies.push_back(copy);
  }
  return copies;
}

}  // namespace terrane::shard
