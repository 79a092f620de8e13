#include "document/utf8.h"

namespace terrane::document {

std::string_view Utf8Prefix(std::string_view text, size_t bytes) {
  constexpr size_t kLongestCharacter = 4;
  for (size_t back = 1; bytes < text.size() && back < kLongestCharacter && back <= bytes; ++back) {
    if (Utf8Length(text.substr(bytes - back)) > back) return text.substr(0, bytes - back);
  }
  return text.substr(0, bytes);
}

}  // namespace terrane::document
