// The names to which an HTTP port answers. Pure.
//
// A foreign web page can give its own name the address of this port, and would then reach it through a browser (DNS
// rebinding). The header Host shows that name.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"

namespace terrane::web {

// In lower case, without port, brackets and final dot: "db1" of "DB1.:7480", "::1" of "[::1]".
std::string PlainHost(std::string_view host);
// kInvalidArgument: it is not like db1, *.example.com or *.
absl::Status CheckHostPattern(std::string_view pattern);

// These take a plain host.
bool IsLoopbackHost(const std::string& host);
bool IsIpAddress(const std::string& host);
bool MatchesHost(const std::vector<std::string>& patterns, const std::string& host);

}  // namespace terrane::web
