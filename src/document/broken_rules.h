// Internal: finds all rules of a validator that a document breaks. Pure.
#pragma once

#include <cstdint>
#include <string_view>

#include "document/validator.h"

namespace terrane::document {

// `rules` is the filter of a Validator that does not accept the document.
BrokenRules FindBrokenRules(std::string_view rules, std::string_view document, int64_t now_ms);

}  // namespace terrane::document
