#include "net/web/host_names.h"

#include <arpa/inet.h>

#include <algorithm>

#include "absl/strings/ascii.h"
#include "common/base/status.h"

namespace terrane::web {

std::string PlainHost(std::string_view host) {
  host = host.starts_with('[') ? host.substr(1, host.find(']') - 1) : host.substr(0, host.find(':'));
  if (host.ends_with('.')) host.remove_suffix(1);
  return absl::AsciiStrToLower(ToAbsl(host));
}

absl::Status CheckHostPattern(std::string_view pattern) {
  const std::string_view name = pattern.substr(pattern.starts_with("*.") ? 2 : 0);
  const auto allowed = [](unsigned char c) { return absl::ascii_isalnum(c) || c == '.' || c == '-' || c == '_'; };
  if (pattern == "*" || (!name.empty() && name.front() != '.' && std::ranges::all_of(name, allowed)))
    return absl::OkStatus();
  return InvalidArgument("\"", pattern, "\" is not a name such as db1 or *.example.com, without http:// and port");
}

bool IsLoopbackHost(const std::string& host) {
  return host == "localhost" || host == "::1" || (host.starts_with("127.") && IsIpAddress(host));
}

bool IsIpAddress(const std::string& host) {
  in6_addr address = {};
  return inet_pton(AF_INET, host.c_str(), &address) == 1 || inet_pton(AF_INET6, host.c_str(), &address) == 1;
}

bool MatchesHost(const std::vector<std::string>& patterns, const std::string& host) {
  return std::ranges::any_of(patterns, [&](const std::string& pattern) {
    const std::string plain = PlainHost(pattern);
    return plain.starts_with('*') ? host.ends_with(plain.substr(1)) : host == plain;
  });
}

}  // namespace terrane::web
