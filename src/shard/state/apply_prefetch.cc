#include "shard/state/apply_prefetch.h"

#include <algorithm>
#include <string>
#include <utility>

#include "storage/byte_patch.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

void AddUniqueReads(CopyId copy, const IndexesOfCopy& indexes, std::optional<std::string_view> old,
                    std::string_view document, storage::PrefetchList* list) {
  for (const CopyIndex& index : indexes.indexes) {
    if (!index.ChecksUnique() || document.empty() || index.Keeps(old, document)) continue;
    const auto entries = index.key->EntriesOf(document);
    if (!entries.ok()) continue;
    for (const std::string& values : entries->values) list->AddIndexed(copy, index.prefix(), values);
  }
}

bool ApplyPrefetch::ReadMore() {
  // Several times what a disk serves at once, and few enough to stay in a small cache until they are applied.
  constexpr size_t kChangesAtOnce = 256;
  while (!upcoming_.empty() && upcoming_.front().entry < current_) upcoming_.pop_front();
  unlisted_ = std::max(unlisted_, current_);
  while (upcoming_.size() < kChangesAtOnce && unlisted_ < entries_.size()) ListChanges(unlisted_++);
  if (upcoming_.empty() || upcoming_.front().entry > current_) return false;
  const size_t count = std::min(upcoming_.size(), kChangesAtOnce);
  ReadOldVersions(count);
  ReadUniqueValues(count);
  upcoming_.erase(upcoming_.begin(), upcoming_.begin() + static_cast<ptrdiff_t>(count));
  return true;
}

void ApplyPrefetch::ListChanges(size_t index) {
  const std::string_view data = entries_[index].data;
  v1::ShardEntry entry;
  if (!entry.ParseFromArray(data.data(), static_cast<int>(data.size()))) return;
  const auto list = [&](uint32_t copy, const google::protobuf::RepeatedPtrField<v1::Change>& changes) {
    for (const v1::Change& change : changes) upcoming_.push_back({index, CopyId(copy), change});
  };
  list(entry.write().copy_id(), entry.write().changes());
  list(entry.import_batch().copy_id(), entry.import_batch().changes());
  list(entry.expire_retries().copy_id(), entry.expire_retries().removed());
  for (const v1::WriteEntry& part : entry.has_prepare() ? entry.prepare().parts() : entry.transaction().parts())
    list(part.copy_id(), part.changes());
}

void ApplyPrefetch::ReadOldVersions(size_t count) {
  storage::PrefetchList list;
  for (size_t i = 0; i < count; ++i) {
    const auto& [entry, copy, change] = upcoming_[i];
    if (change.added()) continue;
    if (change.deleted() || !change.document().empty() || !change.patch().empty())
      list.AddDocument(copy, change.shard_key(), change.id());
    if (v1::RetryRecord record; !change.retry().empty() && record.ParseFromString(change.retry()))
      list.AddRetry(copy, change.shard_key(), change.id(), record.id().session(), record.id().statement());
  }
  store_.PrefetchForApply(list);
}

// An earlier change may still replace a document that is read here. The apply thread then reads some values itself.
void ApplyPrefetch::ReadUniqueValues(size_t count) {
  storage::PrefetchList list;
  for (size_t i = 0; i < count; ++i) {
    const auto& [entry, copy, change] = upcoming_[i];
    const IndexesOfCopy* const indexes = indexes_.Find(copy);
    if (indexes == nullptr || !indexes->ChecksUnique() || (change.document().empty() && change.patch().empty()))
      continue;
    std::optional<std::string> old;
    if (!change.added()) old = batch_.GetDocument(copy, change.shard_key(), change.id()).value_or(std::nullopt);
    std::string patched;
    if (old && !change.patch().empty()) patched = storage::ApplyPatch(*old, change.patch()).value_or("");
    AddUniqueReads(copy, *indexes, old, change.patch().empty() ? change.document() : patched, &list);
  }
  store_.PrefetchForApply(list);
}

}  // namespace terrane::shard
