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

size_t WrittenValues::HashOf(std::string_view key) {
  return XXH3_64bits(key.data(), key.size());
}

void WrittenValues::NotePut(Family family, std::string_view key, size_t value_bytes) {
  const size_t value_at = batch_.GetDataSize() - value_bytes;
  Note({.hash = HashOf(key),
        .key_at = value_at - SizeOfSize(value_bytes) - key.size(),
        .value_at = value_at,
        .key_bytes = static_cast<uint32_t>(key.size()),
        .value_bytes = static_cast<uint32_t>(value_bytes),
        .family = family,
        .deleted = false});
}

void WrittenValues::NoteDelete(Family family, std::string_view key) {
  Note({.hash = HashOf(key),
        .key_at = batch_.GetDataSize() - key.size(),
        .value_at = 0,
        .key_bytes = static_cast<uint32_t>(key.size()),
        .value_bytes = 0,
        .family = family,
        .deleted = true});
}

void WrittenValues::Note(const Place& place) {
  const auto [found, added] = values_.insert(place);
  if (added) return;
  values_.erase(found);
  values_.insert(place);
}

WrittenValues::Found WrittenValues::Find(Family family, std::string_view key) const {
  if (values_.empty()) return {};
  const auto found = values_.find(Key{family, key});
  if (found == values_.end()) return {};
  if (found->deleted) return {.written = true, .value = std::nullopt};
  return {.written = true, .value = std::string_view(batch_.Data()).substr(found->value_at, found->value_bytes)};
}

}  // namespace terrane::storage
