// Numbers with nouns: "1 document", "2,000 documents".
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/strings.h"
#include "common/base/units.h"

namespace terrane::tools {

// While this object exists and `plain` is set, numbers are written as "2000", because scripts would read 2,000 as 2.
// Not thread-safe: create it on the CLI's main thread before other threads start.
class NumberStyle {
 public:
  explicit NumberStyle(bool plain) : before_(plain_) { plain_ = plain; }
  ~NumberStyle() { plain_ = before_; }
  NumberStyle(const NumberStyle&) = delete;
  NumberStyle& operator=(const NumberStyle&) = delete;

  static bool plain() { return plain_; }

 private:
  static inline bool plain_ = false;
  const bool before_;
};

// "2,000" for people, "2000" for scripts.
inline std::string Count(int64_t n) {
  return NumberStyle::plain() ? std::to_string(n) : FormatCount(n);
}

inline std::string Plural(int64_t n, std::string_view noun) {
  return StrCat(Count(n), " ", noun, n == 1 ? "" : "s");
}

}  // namespace terrane::tools
