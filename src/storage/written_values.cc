#include "storage/written_values.h"

#include <xxhash.h>

namespace terrane::storage {
namespace {

// Bytes of a number as RocksDB stores the sizes of keys and values: seven bits in each.
size_t SizeOfSize(size_t size) {
  size_t bytes = 1;
  for (; size >= 0x80; size >>= 7) ++bytes;
  return bytes;
}

}  // namespace

size_t WrittenValues::Hash::operator()(const Key& key) const {
  return XXH3_64bits(key.bytes.data(), key.bytes.size());
}

void WrittenValues::NotePut(Family family, size_t key_bytes, size_t value_bytes) {
  const size_t value_at = batch_.GetDataSize() - value_bytes;
  Note({.key_at = value_at - SizeOfSize(value_bytes) - key_bytes,
        .value_at = value_at,
        .key_bytes = static_cast<uint32_t>(key_bytes),
        .value_bytes = static_cast<uint32_t>(value_bytes),
        .family = family,
        .deleted = false});
}

void WrittenValues::NoteDelete(Family family, size_t key_bytes) {
  Note({.key_at = batch_.GetDataSize() - key_bytes,
        .value_at = 0,
        .key_bytes = static_cast<uint32_t>(key_bytes),
        .value_bytes = 0,
        .family = family,
        .deleted = true});
}

void WrittenValues::Note(const Place& place) {
  Backlog& backlog = place.family == Family::kIndexes ? new_entries_ : new_values_;
  backlog.places.push_back(place);
  backlog.is_empty.store(false, std::memory_order_relaxed);
}

void WrittenValues::CatchUp(Backlog* backlog) {
  if (backlog->is_empty) return;
  const MutexLock lock(mutex_);
  for (const Place& place : backlog->places) {
    if (place.family == Family::kIndexes) {
      entries_.insert_or_assign(std::string(KeyAt(batch_, place).bytes), !place.deleted);
    } else if (const auto [found, is_new] = values_.insert(place); !is_new) {
      values_.erase(found);
      values_.insert(place);
    }
  }
  backlog->places.clear();
  backlog->is_empty = true;
}

void WrittenValues::ForgetEntries(const RawRange& range) {
  CatchUp(&new_entries_);
  entries_.erase(entries_.lower_bound(range.min), range.max ? entries_.lower_bound(*range.max) : entries_.end());
}

void WrittenValues::Clear() {
  for (Backlog* const backlog : {&new_values_, &new_entries_}) {
    backlog->places.clear();
    backlog->is_empty = true;
  }
  values_.clear();
  entries_.clear();
}

std::vector<std::pair<std::string, bool>> WrittenValues::Entries(const RawRange& range) {
  CatchUp(&new_entries_);
  return {entries_.lower_bound(range.min), range.max ? entries_.lower_bound(*range.max) : entries_.end()};
}

WrittenValues::Found WrittenValues::Find(Family family, std::string_view key) {
  CatchUp(&new_values_);
  if (values_.empty()) return {};
  const auto found = values_.find(Key{family, key});
  if (found == values_.end()) return {};
  if (found->deleted) return {.written = true, .value = std::nullopt};
  return {.written = true, .value = std::string_view(batch_.Data()).substr(found->value_at, found->value_bytes)};
}

}  // namespace terrane::storage
