// Internal: the order of the entries in a memtable, for keys that are sorted by their bytes. It is RocksDB's own order. RocksDB
// needs three indirect calls for a comparison, and a key that is put into a skip list needs about fifty.
#pragma once

#include <endian.h>
#include <rocksdb/memtablerep.h>

#include <algorithm>
#include <cstdint>
#include <cstring>

namespace terrane::storage {

// An entry begins with the size of its key, seven bits in a byte. The last eight bytes of a key are a little-endian number: the
// type, and above it the sequence number. Of equal keys, the newest comes first.
class MemtableOrder final : public rocksdb::MemTableRep::KeyComparator {
 public:
  rocksdb::Slice decode_key(const char* entry) const override {
    size_t size = 0;
    for (int shift = 0;; shift += 7) {
      const auto byte = static_cast<uint8_t>(*entry++);
      size |= size_t{byte & 0x7FU} << shift;
      if (byte < 0x80) return {entry, size};
    }
  }
  int operator()(const char* a, const char* b) const override { return Compare(decode_key(a), decode_key(b)); }
  int operator()(const char* a, const rocksdb::Slice& key) const override { return Compare(decode_key(a), key); }

 private:
  static constexpr size_t kWord = sizeof(uint64_t);

  static uint64_t WordAt(const char* bytes) {
    uint64_t word = 0;
    std::memcpy(&word, bytes, kWord);
    return word;
  }
  static int Compare(const rocksdb::Slice& a, const rocksdb::Slice& b) {
    const size_t a_bytes = a.size() - kWord, b_bytes = b.size() - kWord;
    const size_t common = std::min(a_bytes, b_bytes);
    // The last word may reach into the numbers, whose bytes are shifted out.
    for (size_t at = 0; at < common; at += kWord) {
      const size_t extra_bits = 8 * (kWord - std::min(kWord, common - at));
      const uint64_t x = be64toh(WordAt(a.data() + at)) >> extra_bits, y = be64toh(WordAt(b.data() + at)) >> extra_bits;
      if (x != y) return x < y ? -1 : 1;
    }
    if (a_bytes != b_bytes) return a_bytes < b_bytes ? -1 : 1;
    const uint64_t x = le64toh(WordAt(a.data() + a_bytes)) >> 8, y = le64toh(WordAt(b.data() + b_bytes)) >> 8;
    return x == y ? 0 : x > y ? -1 : 1;
  }
};

}  // namespace terrane::storage
