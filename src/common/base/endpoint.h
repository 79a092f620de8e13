// Server addresses in settings: host:port.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace terrane {

// kInvalidArgument: `text` is not of the form host:port, [IPv6]:port or unix:/path. The message says what is wrong.
absl::Status CheckEndpoint(std::string_view text);

// Splits "a:1,b:2" and checks each address. Empty elements are ignored.
absl::StatusOr<std::vector<std::string>> ParseEndpoints(std::string_view list);

// The host without port and brackets: "db1.example" of "db1.example:7000", "::1" of "[::1]:7000".
std::string HostOf(std::string_view endpoint);

}  // namespace terrane
