#include "document/index/long_values.h"

#include <xxhash.h>

#include <algorithm>
#include <cstdint>

#include "document/bytes.h"
#include "document/key_encoding.h"

namespace terrane::document {

void ShortenValue(size_t begin, std::string* values) {
  const std::string_view encoded = std::string_view(*values).substr(begin);
  if (encoded.size() <= kWholeValueBytes) return;
  const XXH128_hash_t hash = XXH3_128bits(encoded.data(), encoded.size());
  values->resize(begin + kWholeValueBytes);
  AppendBig<uint64_t>(hash.high64, values);
  AppendBig<uint64_t>(hash.low64, values);
  values->shrink_to_fit();
}

size_t StoredValueSize(std::string_view values, bool inverted) {
  const size_t size = TrustedKeySize(values.substr(0, kWholeValueBytes + 1), inverted);
  return size <= kWholeValueBytes ? size : std::min(kShortenedValueBytes, values.size());
}

}  // namespace terrane::document
