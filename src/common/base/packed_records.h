// The records of a segment as one string, which costs source and target much less than a message for each. Pure.
//
// Each record has three sizes of 4 bytes, little endian, and then the shard key, the id and the value. The highest bit of
// the first size marks a retry record.
#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

namespace terrane {

struct PackedRecord {
  static_assert(std::endian::native == std::endian::little);
  using Sizes = std::array<uint32_t, 3>;
  static constexpr uint32_t kRetry = uint32_t{1} << 31;

  bool is_document = true;
  std::string_view shard_key;
  std::string_view id;
  std::string_view value;

  void AppendTo(std::string* packed) const {
    const Sizes sizes = {static_cast<uint32_t>(shard_key.size()) | (is_document ? 0 : kRetry),
                         static_cast<uint32_t>(id.size()), static_cast<uint32_t>(value.size())};
    packed->append(reinterpret_cast<const char*>(sizes.data()), sizeof sizes)
        .append(shard_key)
        .append(id)
        .append(value);
  }

  // Takes the first record from `packed`. False: it is cut off.
  bool TakeFrom(std::string_view* packed) {
    Sizes sizes{};
    if (packed->size() < sizeof sizes) return false;
    std::memcpy(sizes.data(), packed->data(), sizeof sizes);
    packed->remove_prefix(sizeof sizes);
    is_document = (sizes[0] & kRetry) == 0;
    const size_t key_size = sizes[0] & ~kRetry;
    if (packed->size() < key_size + sizes[1] + sizes[2]) return false;
    shard_key = packed->substr(0, key_size);
    id = packed->substr(key_size, sizes[1]);
    value = packed->substr(key_size + sizes[1], sizes[2]);
    packed->remove_prefix(key_size + sizes[1] + sizes[2]);
    return true;
  }
};

}  // namespace terrane
