// Finds the texts of a document, and scores their terms. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "document/search/text_library.h"
#include "document/text/language.h"

namespace terrane::text {

struct WeightedText {
  std::string_view text;
  const Language* language = nullptr;
  double weight = 1;
};

// kInvalidArgument: the document names an unknown language.
absl::StatusOr<std::vector<WeightedText>> TextsOf(const document::TextFields& fields, std::string_view document);

// Sorted by term. `only` is sorted too; null: all terms.
std::vector<document::ScoredTerm> ScoresOf(const std::vector<WeightedText>& texts,
                                           const std::vector<std::string>* only = nullptr);

}  // namespace terrane::text
