// Internal: to which groups the last values of `_id` belonged, by their bytes. A look here costs much less than encoding
// the value, and most groups have many documents.
//
// Values with other bytes can belong to the same group (1 and 1.0), so what is not found here must be looked up.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>
#include <vector>

#include "document/value.h"
#include "query/accumulator_state.h"

namespace terrane::query {

class RecentGroups {
 public:
  // The states of the group; null: not known.
  AccumulatorState* Find(document::ValueView id) const {
    if (id.bytes().size() > kMostBytes) return nullptr;
    const Name name(id);
    const Entry& entry = entries_[name.Place(bits_)];
    return entry.name == name ? entry.states : nullptr;
  }

  // `states` must stay where they are. The table grows with the number of `groups`, up to 4 MiB.
  void Remember(document::ValueView id, AccumulatorState* states, size_t groups) {
    if (id.bytes().size() > kMostBytes) return;
    if (bits_ < kMostBits && entries_.size() < 3 * groups) entries_.assign(size_t{1} << ++bits_, Entry());
    const Name name(id);
    entries_[name.Place(bits_)] = {name, states};
  }

 private:
  static constexpr size_t kMostBytes = 23;  // of longer values, the encoding costs little beside the rest
  static constexpr int kMostBits = 17;

  // Type and bytes, filled up with zeros. The size is part of the bytes wherever the type leaves it open.
  struct Name {
    Name() = default;
    explicit Name(document::ValueView id) {
      char bytes[kMostBytes + 1] = {static_cast<char>(id.type())};
      if (!id.bytes().empty()) std::memcpy(bytes + 1, id.bytes().data(), id.bytes().size());
      std::memcpy(words.data(), bytes, sizeof(bytes));
    }
    size_t Place(int bits) const {
      constexpr uint64_t kFactor = 0x9E3779B97F4A7C15;
      const uint64_t mixed = ((words[0] * kFactor ^ words[1]) * kFactor ^ words[2]) * kFactor;
      return mixed >> (64 - bits);
    }
    bool operator==(const Name&) const = default;

    std::array<uint64_t, 3> words{};
  };
  struct Entry {
    Name name;
    AccumulatorState* states = nullptr;
  };

  int bits_ = 4;
  std::vector<Entry> entries_ = std::vector<Entry>(size_t{1} << bits_);
};

}  // namespace terrane::query
