// Internal: what each character weighs in a collation.
#pragma once

#include <string>

namespace terrane::document {

inline constexpr char kBelowAllWeights = 1;

// The parts of a sort key, from the most important one to the least.
struct CollationWeights {
  std::string letters;
  std::string accents;
  std::string cases;
  std::string variants;  // tells ß from ss
};

void AppendWeights(char32_t character, CollationWeights* weights);

}  // namespace terrane::document
