// Finds the last value that a RocksDB batch holds for a key, in constant time. A WriteBatchWithIndex would sort all keys
// for that, which costs more than the write itself.
#pragma once

#include <rocksdb/write_batch.h>

#include <cstdint>
#include <optional>
#include <string_view>

#include "absl/container/flat_hash_set.h"
#include "storage/database.h"

namespace terrane::storage {

// For one thread. The batch must outlive it.
class WrittenValues {
 public:
  explicit WrittenValues(const rocksdb::WriteBatch* batch) : values_(0, Hash{}, Equal{batch}), batch_(*batch) {}

  // Call it directly after the batch has got a Put of this key and a value of this size.
  void NotePut(Family family, std::string_view key, size_t value_bytes);
  // Call it directly after the batch has got a Delete of this key.
  void NoteDelete(Family family, std::string_view key);
  // Call it after the batch was cleared.
  void Clear() { values_.clear(); }

  // The value is valid until the batch changes. nullopt: the batch deletes the key, or does not contain it.
  struct Found {
    bool written = false;
    std::optional<std::string_view> value;
  };
  Found Find(Family family, std::string_view key) const;

 private:
  // Where a key and its value stand in the batch. Offsets, because the batch moves when it grows.
  struct Place {
    size_t hash;  // of the key
    size_t key_at;
    size_t value_at;
    uint32_t key_bytes;
    uint32_t value_bytes;
    Family family;
    bool deleted;
  };
  struct Key {
    Family family;
    std::string_view bytes;
    friend bool operator==(const Key&, const Key&) = default;
  };
  static Key KeyAt(const rocksdb::WriteBatch& batch, const Place& place) {
    return {place.family, std::string_view(batch.Data()).substr(place.key_at, place.key_bytes)};
  }
  static size_t HashOf(std::string_view key);
  struct Hash {
    using is_transparent = void;
    size_t operator()(const Key& key) const { return HashOf(key.bytes); }
    size_t operator()(const Place& place) const { return place.hash; }
  };
  struct Equal {
    using is_transparent = void;
    const rocksdb::WriteBatch* batch;
    bool operator()(const Place& a, const Place& b) const { return KeyAt(*batch, a) == KeyAt(*batch, b); }
    bool operator()(const Place& a, const Key& b) const { return KeyAt(*batch, a) == b; }
    bool operator()(const Key& a, const Place& b) const { return KeyAt(*batch, b) == a; }
  };

  void Note(const Place& place);

  absl::flat_hash_set<Place, Hash, Equal> values_;
  const rocksdb::WriteBatch& batch_;
};

}  // namespace terrane::storage
