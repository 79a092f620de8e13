// What the audit log records beyond administrative commands and refusals. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"

namespace terrane::access {

struct AuditChoice {
  // kInvalidArgument: a place could never match.
  absl::Status Check() const;
  // Whether a request for this place reaches a chosen collection. Empty names stand for all.
  bool Covers(std::string_view database, std::string_view collection) const;

  bool logins = false;
  std::vector<std::string> places;  // "shop.orders", "shop", "*.orders" or "*"
};

}  // namespace terrane::access
