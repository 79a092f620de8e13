// A range of encoded keys from `min` up to, but not including, `max`. No key stands for +infinity, so that the greatest
// key is inside a range without end (trap T19).
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace terrane {

struct KeyRange {
  std::string min;                 // inclusive; "" is the smallest key
  std::optional<std::string> max;  // exclusive; nullopt is +infinity

  bool Contains(std::string_view key) const { return key >= min && (!max || key < *max); }
  // The range contains no key.
  bool Empty() const { return max && *max <= min; }
  bool Contains(const KeyRange& other) const;
  bool Overlaps(const KeyRange& other) const;
  // The common part; Empty() if there is none.
  KeyRange Intersect(const KeyRange& other) const;
  // Such as "[3f80.., 7f..)": the first 8 bytes of each bound, in hex.
  std::string ToString() const;

  friend bool operator==(const KeyRange&, const KeyRange&) = default;
};

}  // namespace terrane
