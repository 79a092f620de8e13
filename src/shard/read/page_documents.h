// The documents of a shard's answer. They are packed as they are found; only older proxies get them one by one.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/packed_strings.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// A page that has outgrown a first batch will probably get `usual_bytes`. So it takes that room at once.
inline void AddToPage(std::string_view document, int64_t usual_bytes, std::string* packed) {
  constexpr size_t kSmallPageBytes = size_t{64} << 10;
  const size_t needed = packed->size() + document.size();
  if (needed > packed->capacity() && needed > kSmallPageBytes)
    packed->reserve(std::max(needed, static_cast<size_t>(usual_bytes) + kSmallPageBytes));
  packed->append(document);
}

inline PackedStrings TakePacked(std::string* packed) {
  return PackedStrings::OfSized(std::exchange(*packed, "")).value_or(PackedStrings());
}

// For a ShardScanResponse or ShardAggregateResponse.
template <typename Response>
void Unpack(Response* response) {
  for (const std::string_view one : TakePacked(response->mutable_packed()))
    response->add_documents(one.data(), one.size());
}

}  // namespace terrane::shard
