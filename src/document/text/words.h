// Turns text into terms: its words without stop words, as stems, without case and accents. Thread-safe.
#pragma once

#include <string>
#include <string_view>

#include "document/text/language.h"

namespace terrane::text {

// What a comparison does not ignore.
struct Exactness {
  bool letter_case = false;
  bool accents = false;
  bool stop_words = false;
};

std::string Folded(std::string_view text, const Language& language, Exactness exactness);

// A longer word has no stem. Its term is its beginning and a hash.
inline constexpr size_t kLongestWord = 256;

class Terms {
 public:
  Terms(std::string_view text, const Language* language, Exactness exactness = {})
      : rest_(text), language_(*language), exactness_(exactness) {}
  // Null: the text has ended. Valid until this thread asks any Terms again.
  const std::string* Next();

 private:
  std::string_view NextWord();

  std::string_view rest_;
  const Language& language_;
  const Exactness exactness_;
  std::string term_;
};

}  // namespace terrane::text
