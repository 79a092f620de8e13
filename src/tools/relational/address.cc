#include "tools/relational/address.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "common/base/hex.h"
#include "common/base/status.h"

namespace terrane::relational {
namespace {

absl::Status BadAddress(std::string_view why) {
  return InvalidArgument("the address of MySQL ", why,
                         ". Expected mysql://USER@HOST[:PORT]/DATABASE, with %XX for special characters");
}

std::string WithoutPercents(std::string_view text) {
  std::string plain;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '%' && i + 2 < text.size() && absl::ascii_isxdigit(text[i + 1]) &&
        absl::ascii_isxdigit(text[i + 2])) {
      plain += BytesOfHex(text.substr(i + 1, 2));
      i += 2;
    } else {
      plain += text[i];
    }
  }
  return plain;
}

// Returns what follows the first separator, and leaves what precedes it.
std::optional<std::string_view> CutOff(char separator, std::string_view* text) {
  const size_t at = text->find(separator);
  if (at == std::string_view::npos) return std::nullopt;
  const std::string_view rest = text->substr(at + 1);
  *text = text->substr(0, at);
  return rest;
}

absl::Status ReadAddressOptions(std::string_view options, Address* address) {
  for (const absl::string_view option : absl::StrSplit(ToAbsl(options), '&', absl::SkipEmpty())) {
    std::string_view name = FromAbsl(option);
    const std::string_view value = CutOff('=', &name).value_or("");
    std::string* const target = name == "socket"        ? &address->socket
                                : name == "option_file" ? &address->option_file
                                : name == "tls_ca"      ? &address->tls_ca
                                : name == "tls_mode"    ? &address->tls_mode
                                                        : nullptr;
    if (target == nullptr || value.empty())
      return BadAddress("takes only the options socket=, option_file=, tls_ca= and tls_mode=");
    *target = WithoutPercents(value);
  }
  return absl::OkStatus();
}

}  // namespace

bool IsMysqlUri(std::string_view text) {
  return text.starts_with("mysql://") || text.starts_with("mariadb://");
}

absl::StatusOr<Address> ParseAddress(std::string_view uri) {
  if (!IsMysqlUri(uri)) return BadAddress("has another scheme");
  uri.remove_prefix(uri.find("//") + 2);
  const size_t at = uri.rfind('@');
  if (at == std::string_view::npos) return BadAddress("has no user");
  std::string_view user = uri.substr(0, at), host = uri.substr(at + 1);
  Address address;
  if (const auto password = CutOff(':', &user)) address.password = WithoutPercents(*password);
  address.user = WithoutPercents(user);
  address.uri = StrCat("mysql://", user, "@", host);
  TERRANE_RETURN_IF_ERROR(ReadAddressOptions(CutOff('?', &host).value_or(""), &address));
  address.database = WithoutPercents(CutOff('/', &host).value_or(""));
  if (const size_t colon = host.rfind(':'); colon != std::string_view::npos && !host.ends_with(']')) {
    if (!absl::SimpleAtoi(ToAbsl(host.substr(colon + 1)), &address.port) || address.port < 1 || address.port > 65535)
      return BadAddress("has a port that is not from 1 to 65535");
    host = host.substr(0, colon);
  }
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  address.host = host;
  if (address.user.empty()) return BadAddress("has no user");
  if (address.host.empty() && address.socket.empty()) return BadAddress("has no host");
  if (address.database.empty()) return BadAddress("has no database");
  return address;
}

}  // namespace terrane::relational
