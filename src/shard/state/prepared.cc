#include "shard/state/prepared.h"

#include <algorithm>

#include "common/base/status.h"
#include "migration/ownership/convert.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

std::string PreparedRecordName(size_t slot) {
  return StrCat("prepared/", slot);
}

}  // namespace

std::string UniqueValueName(CopyId copy, uint32_t index, std::string_view values) {
  return StrCat(copy.value(), "/", index, "/", values);
}

std::vector<CopyRange> ChunksClosedBy(const v1::ShardEntry& entry) {
  std::vector<CopyRange> chunks;
  const auto add = [&chunks](const auto& chunk) {
    chunks.emplace_back(CopyId(chunk.copy_id()), FromProto(chunk.range()));
  };
  if (entry.has_fence()) add(entry.fence());
  if (entry.has_give_up_copy()) add(entry.give_up_copy());
  if (entry.has_drop_empty_copy()) add(entry.drop_empty_copy());
  // Otherwise change streams and backups would lack this part of a transaction that has committed before the drop.
  if (entry.has_drop_copy() && entry.drop_copy().move().migration_id() == 0) add(entry.drop_copy());
  if (entry.reshard().kind() == v1::ReshardEntry::FENCE) {
    for (const v1::Route& chunk : entry.reshard().chunks()) add(chunk);
  }
  return chunks;
}

Prepared::Prepared(v1::PreparedRecord record) : record_(std::move(record)), bytes_(record_.ByteSizeLong()) {
  for (const v1::WriteEntry& part : entry().parts()) {
    for (const v1::Change& change : part.changes()) {
      documents_.push_back(DocumentLatch(CopyId(part.copy_id()), change.shard_key(), change.id()));
      if (change.new_id()) documents_.push_back(IdLatch(CollectionId(part.collection_id()), change.id()));
      if (v1::RetryRecord first;
          change.added() && change.batch() == 0 && !change.retry().empty() && first.ParseFromString(change.retry()))
        documents_.push_back(AttemptsLatch(first.id().session(), first.id().statement()));
      keys_.emplace_back(CopyId(part.copy_id()), change.shard_key());
    }
  }
  std::sort(documents_.begin(), documents_.end());
  std::sort(keys_.begin(), keys_.end());
}

bool Prepared::Locks(LatchName document) const {
  return std::binary_search(documents_.begin(), documents_.end(), document);
}

bool Prepared::LocksIn(CopyId copy, const KeyRange& range) const {
  const auto first = std::lower_bound(keys_.begin(), keys_.end(), std::pair(copy, std::string_view(range.min)));
  return first != keys_.end() && first->first == copy && range.Contains(first->second);
}

bool Prepared::LocksIn(const std::vector<CopyRange>& chunks) const {
  return std::ranges::any_of(chunks, [this](const CopyRange& chunk) { return LocksIn(chunk.first, chunk.second); });
}

bool Prepared::Takes(const std::string& unique_value) const {
  return std::binary_search(record_.unique_values().begin(), record_.unique_values().end(), unique_value);
}

absl::StatusOr<PreparedStore> PreparedStore::Load(const storage::ReadView& view) {
  PreparedStore store;
  for (;;) {
    const std::string name = PreparedRecordName(store.slots_.size());
    TERRANE_ASSIGN_OR_RETURN(const auto bytes, view.GetState(name));
    if (!bytes) break;
    store.slots_.push_back(nullptr);
    if (bytes->empty()) continue;
    v1::PreparedRecord record;
    if (!record.ParseFromString(*bytes)) return DataLoss("the record ", name, " is damaged");
    store.slots_.back() = store.list_.emplace_back(std::make_shared<const Prepared>(std::move(record))).get();
  }
  std::ranges::sort(store.list_, {}, [](const SharedPrepared& prepared) { return prepared->time(); });
  return store;
}

void PreparedStore::Add(SharedPrepared prepared, storage::ApplyBatch* batch) {
  const auto slot = static_cast<size_t>(std::ranges::find(slots_, nullptr) - slots_.begin());
  if (slot == slots_.size()) slots_.push_back(nullptr);
  batch->PutState(PreparedRecordName(slot), prepared->record().SerializeAsString());
  slots_[slot] = list_.emplace_back(std::move(prepared)).get();
  changed_ = true;
}

SharedPrepared PreparedStore::Remove(const v1::RetryId& attempt, storage::ApplyBatch* batch) {
  SharedPrepared removed = FindPrepared(list_, [&](const Prepared& prepared) { return prepared.Is(attempt); });
  if (removed == nullptr) return nullptr;
  std::erase(list_, removed);
  const auto slot = static_cast<size_t>(std::ranges::find(slots_, removed.get()) - slots_.begin());
  slots_[slot] = nullptr;
  batch->PutState(PreparedRecordName(slot), "");
  changed_ = true;
  return removed;
}

}  // namespace terrane::shard
