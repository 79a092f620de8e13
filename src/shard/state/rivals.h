// Documents of a resharding that have the same new shard key and `_id`, but different old keys. Pure.
//
// A change of the old key is a deletion and an insert, which different shards may send in any order. So a place in the new
// collection has a row of slots, one for each old key. Slot 0 is the place itself; the documents in the others are its
// rivals. All changes of one old key come from one sender, in order. So when all changes have arrived, only true duplicates
// are left as rivals.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace terrane::shard {

inline constexpr size_t kMostRivalsOfAPlace = 255;
// No index has this number. Each rival has an entry under it, so that it can be named without a scan.
inline constexpr uint32_t kIndexOfRivals = 0;

struct SlotContent {
  std::string old_key;
  std::string document;  // empty: there is none
};
struct SlotWrite {
  size_t slot = 0;
  SlotContent content;
};

// Stores or removes the document of one old key, and leaves no gap in the row. An empty old key means that of slot 0.
std::vector<SlotWrite> WritesToSlots(std::span<const SlotContent> row, SlotContent arrived);

// The encoded id under which a slot is stored. That of a rival is an array, which no `_id` can be.
std::string IdOfSlot(std::string_view id, size_t slot);

// For people. `id` is encoded.
std::string WhyRivalsCollide(std::string_view id);

}  // namespace terrane::shard
