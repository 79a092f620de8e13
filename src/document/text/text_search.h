// The operand of $text: words, "phrases", and either with a minus before it. Pure.
#pragma once

#include <memory>

#include "document/search/text_library.h"

namespace terrane::text {

inline constexpr size_t kLongestSearch = size_t{64} << 10;
inline constexpr size_t kMostPhrases = 1000;

absl::StatusOr<std::shared_ptr<const document::TextSearch>> ParseSearch(document::ValueView operand,
                                                                        const document::TextFields& fields);

}  // namespace terrane::text
