// The chunks of a collection, by the minimum of their ranges. Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "absl/container/btree_map.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::metadata {

// Pointers to a chunk stay valid until it is erased.
class ChunkTable : private std::map<std::string, v1::Chunk, std::less<>> {
 public:
  ChunkTable() = default;
  ChunkTable(ChunkTable&&) = default;
  ChunkTable& operator=(ChunkTable&&) = default;
  ChunkTable(const ChunkTable& other) : ChunkTable() {
    for (const auto& [min, chunk] : other) Add(chunk);
  }
  ChunkTable& operator=(const ChunkTable& other) { return *this = ChunkTable(other); }
  ~ChunkTable() = default;

  using map::at;
  using map::begin;
  using map::empty;
  using map::end;
  using map::find;
  using map::lower_bound;
  using map::size;
  using map::upper_bound;

  // Fastest if chunks come in the order of their keys.
  v1::Chunk& Add(v1::Chunk chunk) {
    std::string min = chunk.range().min();
    const iterator added = emplace_hint(end(), std::move(min), std::move(chunk));
    iterator& last = last_with_prefix_.insert(last_with_prefix_.end(), {PrefixOf(added->first), added})->second;
    if (last->first < added->first) last = added;
    return added->second;
  }

  void Erase(iterator chunk) {
    const auto last = last_with_prefix_.find(PrefixOf(chunk->first));
    if (last->second == chunk) {
      if (chunk != begin() && PrefixOf(std::prev(chunk)->first) == last->first) {
        --last->second;
      } else {
        last_with_prefix_.erase(last);
      }
    }
    erase(chunk);
  }

  // The last chunk whose minimum is not greater than the key; null if there is none.
  const v1::Chunk* Containing(std::string_view key) const {
    const uint64_t prefix = PrefixOf(key);
    const auto later = last_with_prefix_.lower_bound(prefix);
    if (later == last_with_prefix_.end() || later->first != prefix)
      return later == last_with_prefix_.begin() ? nullptr : &std::prev(later)->second->second;
    const auto next = upper_bound(key);
    return next == begin() ? nullptr : &std::prev(next)->second;
  }

 private:
  // The first eight bytes. A smaller prefix belongs to a smaller key.
  static uint64_t PrefixOf(std::string_view key) {
    uint64_t prefix = 0;
    for (size_t i = 0; i < sizeof prefix; ++i)
      prefix = prefix << 8 | (i < key.size() ? static_cast<uint8_t>(key[i]) : 0U);
    return prefix;
  }

  // For each prefix of a minimum, the last such chunk. Searching it touches far less memory than searching the map.
  absl::btree_map<uint64_t, iterator> last_with_prefix_;
};

}  // namespace terrane::metadata
