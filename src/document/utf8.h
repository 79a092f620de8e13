// Checks and cuts UTF-8.
#pragma once

#include <string_view>

#include "common/base/utf8.h"

namespace terrane::document {

using terrane::IsUtf8;

// The longest beginning with at most so many bytes that does not end within a character.
std::string_view Utf8Prefix(std::string_view text, size_t bytes);

}  // namespace terrane::document
