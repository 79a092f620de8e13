// Hexadecimal text.
#pragma once

#include <string>
#include <string_view>

#include "absl/strings/escaping.h"

namespace terrane {

// Does not check the digits. Debian 13's Abseil deprecates this form, and Debian 12's has no other.
inline std::string BytesOfHex(std::string_view hex) {
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
  return absl::HexStringToBytes({hex.data(), hex.size()});
#pragma GCC diagnostic pop
}

}  // namespace terrane
