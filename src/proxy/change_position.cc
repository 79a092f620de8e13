#include "proxy/change_position.h"

#include <charconv>

#include "absl/strings/escaping.h"
#include "absl/strings/str_format.h"
#include "common/status.h"
#include "common/strings.h"

namespace terrane::proxy {
namespace {

// The parts of a token: format, time, shard, 00, number.
constexpr std::string_view kTokenFormat = "01";
constexpr size_t kTimeDigits = 16;
constexpr size_t kNumberDigits = 8;
constexpr size_t kShortestToken = kTokenFormat.size() + kTimeDigits + 2 + kNumberDigits;

template <typename Number>
Number FromHexDigits(std::string_view digits) {
  Number number = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), number, 16);
  return number;
}

}  // namespace

std::string TokenOf(const ChangePosition& position) {
  return absl::StrFormat("%s%016x%s00%08x", ToAbsl(kTokenFormat), position.time, absl::BytesToHexString(position.shard),
                         position.number);
}

absl::StatusOr<ChangePosition> ParseChangeToken(std::string_view token) {
  ChangePosition position;
  if (token.size() >= kShortestToken && token.find_first_not_of("0123456789abcdef") == std::string_view::npos) {
    position.time = FromHexDigits<uint64_t>(token.substr(kTokenFormat.size(), kTimeDigits));
    position.shard =
        absl::HexStringToBytes(ToAbsl(token.substr(kTokenFormat.size() + kTimeDigits, token.size() - kShortestToken)));
    position.number = FromHexDigits<uint32_t>(token.substr(token.size() - kNumberDigits));
  }
  if (position.time != 0 && position.time < INT64_MAX && TokenOf(position) == token) return position;
  return InvalidArgument("resume token: expected the token of an event or an answer of a Terrane change stream");
}

}  // namespace terrane::proxy
