// A text that arrives in pieces.
#pragma once

#include <algorithm>
#include <cstring>
#include <memory>
#include <random>
#include <string>

#include "tools/formats/byte_source.h"

namespace terrane::formats {

class CutSource : public ByteSource {
 public:
  // Each Read gives 1 to `most` bytes, chosen by `seed`; 0: as many as it asks for.
  explicit CutSource(std::string text, size_t most = 0, uint32_t seed = 0)
      : text_(std::move(text)), most_(most), random_(seed) {}

  absl::StatusOr<size_t> Read(char* buffer, size_t size) override {
    if (most_ > 0) size = std::min(size, 1 + random_() % most_);
    size = std::min(size, text_.size() - at_);
    memcpy(buffer, text_.data() + at_, size);
    at_ += size;
    return size;
  }

 private:
  const std::string text_;
  const size_t most_;
  std::minstd_rand random_;
  size_t at_ = 0;
};

// All that is left, or the error.
inline absl::StatusOr<std::string> ReadAll(ByteSource& source, size_t step = 1000) {
  std::string all, buffer(step, '\0');
  while (true) {
    const absl::StatusOr<size_t> got = source.Read(buffer.data(), buffer.size());
    if (!got.ok()) return got.status();
    if (*got == 0) return all;
    all.append(buffer, 0, *got);
  }
}

}  // namespace terrane::formats
