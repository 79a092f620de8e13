#include "common/base/endpoint.h"

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "common/base/status.h"

namespace terrane {
namespace {

template <typename... Parts>
absl::Status RefuseEndpoint(std::string_view text, const Parts&... parts) {
  return InvalidArgument("\"", text, "\" is not a server address: ", parts...);
}

}  // namespace

absl::Status CheckEndpoint(std::string_view text) {
  if (text.starts_with("unix:")) return absl::OkStatus();
  // The message does not repeat the text, which may contain a password.
  if (text.find('@') != std::string_view::npos)
    return InvalidArgument("a server address is host:port, without a user or a password");
  if (const size_t scheme = text.find("://"); scheme != std::string_view::npos) {
    if (text.substr(scheme).starts_with(":///")) return absl::OkStatus();  // gRPC's own form: dns:///host:port
    std::string_view rest = text.substr(scheme + 3);
    rest = rest.substr(0, rest.find('/'));
    return RefuseEndpoint(text, "write ", rest.find(':') == std::string_view::npos ? "host:port" : rest, ", without ",
                          text.substr(0, scheme + 3));
  }
  const size_t colon = text.rfind(':');
  if (colon == std::string_view::npos) return RefuseEndpoint(text, "the port is missing; expected host:port");
  const std::string_view host = text.substr(0, colon), port = text.substr(colon + 1);
  if (host.empty()) return RefuseEndpoint(text, "the host is missing; expected host:port");
  if (host.find_first_of(" \t/") != std::string_view::npos) return RefuseEndpoint(text, "expected host:port");
  if (host.find(':') != std::string_view::npos && !(host.starts_with('[') && host.ends_with(']'))) {
    return RefuseEndpoint(text, "write an IPv6 address in brackets: [::1]:7000");
  }
  int number = 0;
  if (!absl::SimpleAtoi(ToAbsl(port), &number) || number < 1 || number > 65535) {
    return RefuseEndpoint(text, "\"", port, "\" is not a port from 1 to 65535");
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<std::string>> ParseEndpoints(std::string_view list) {
  std::vector<std::string> endpoints;
  for (const absl::string_view element : absl::StrSplit(ToAbsl(list), ',')) {
    const absl::string_view endpoint = absl::StripAsciiWhitespace(element);
    if (endpoint.empty()) continue;
    TERRANE_RETURN_IF_ERROR(CheckEndpoint(FromAbsl(endpoint)));
    endpoints.emplace_back(endpoint);
  }
  return endpoints;
}

std::string HostOf(std::string_view endpoint) {
  std::string_view host = endpoint.substr(0, endpoint.rfind(':'));
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  return std::string(host);
}

}  // namespace terrane
