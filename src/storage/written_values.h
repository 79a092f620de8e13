// Internal: finds what a RocksDB batch has written. A WriteBatchWithIndex would sort each key when it is added, which costs more
// than the write itself. Most batches are never read, so this index is only built by the first read after a change.
#pragma once

#include <rocksdb/write_batch.h>

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/flat_hash_set.h"
#include "common/base/mutex.h"
#include "storage/database.h"

namespace terrane::storage {

// While the batch does not change, several threads may find. The batch must outlive this object.
class WrittenValues {
 public:
  explicit WrittenValues(const rocksdb::WriteBatch* batch) : values_(0, Hash{batch}, Equal{batch}), batch_(*batch) {}

  // Call it directly after the batch has got a Put of this key and a value of this size.
  void NotePut(Family family, size_t key_bytes, size_t value_bytes);
  // Call it directly after the batch has got a Delete of this key.
  void NoteDelete(Family family, size_t key_bytes);
  // The batch has deleted these keys of the family `indexes`.
  void ForgetEntries(const RawRange& range);
  // Call it after the batch was cleared.
  void Clear();

  // The value is valid until the batch changes. nullopt: the batch deletes the key, or does not contain it.
  struct Found {
    bool written = false;
    std::optional<std::string_view> value;
  };
  // Not for the family `indexes`.
  Found Find(Family family, std::string_view key);
  // The keys of the family `indexes` in this range, in order. False: the batch deletes the key.
  std::vector<std::pair<std::string, bool>> Entries(const RawRange& range);

 private:
  // Where a key and its value stand in the batch. Offsets, because the batch moves when it grows.
  struct Place {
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
  struct Hash {
    using is_transparent = void;
    const rocksdb::WriteBatch* batch;
    size_t operator()(const Key& key) const;
    size_t operator()(const Place& place) const { return (*this)(KeyAt(*batch, place)); }
  };
  struct Equal {
    using is_transparent = void;
    const rocksdb::WriteBatch* batch;
    bool operator()(const Place& a, const Place& b) const { return KeyAt(*batch, a) == KeyAt(*batch, b); }
    bool operator()(const Place& a, const Key& b) const { return KeyAt(*batch, a) == b; }
    bool operator()(const Key& a, const Place& b) const { return KeyAt(*batch, b) == a; }
  };
  // What the batch has got since the last read.
  struct Backlog {
    std::vector<Place> places;
    std::atomic<bool> is_empty{true};
  };

  void Note(const Place& place);
  void CatchUp(Backlog* backlog);

  // Readers use the index without a lock once Backlog::is_empty is set, and the writer runs alone.
  // Guards no field, but lets only one reader at a time catch up.
  Mutex mutex_;
  Backlog new_values_;
  Backlog new_entries_;
  absl::flat_hash_set<Place, Hash, Equal> values_;
  absl::btree_map<std::string, bool> entries_;
  const rocksdb::WriteBatch& batch_;
};

}  // namespace terrane::storage
