// Reads that will be needed soon. On a slow disk, the store does them side by side, and keeps their blocks in its cache.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/ids.h"

namespace terrane::storage {

class PrefetchList {
 public:
  void AddDocument(CopyId copy, std::string_view shard_key, std::string_view id);
  // The entries with exactly these values.
  void AddIndexed(CopyId copy, uint32_t index, std::string_view values);

  // For the store.
  struct Read {
    enum class Kind : uint8_t { kDocument, kIndexed };
    Kind kind = Kind::kDocument;
    std::string key;
    std::string end;  // only for kIndexed
  };
  const std::vector<Read>& reads() const { return reads_; }

 private:
  std::vector<Read> reads_;
};

}  // namespace terrane::storage
