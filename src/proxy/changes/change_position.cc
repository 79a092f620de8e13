#include "proxy/changes/change_position.h"

#include <algorithm>
#include <charconv>

#include "absl/strings/escaping.h"
#include "absl/strings/str_format.h"
#include "common/base/hex.h"
#include "common/base/hybrid_clock.h"
#include "common/base/status.h"
#include "common/base/strings.h"

namespace terrane::proxy {
namespace {

// A token begins as one of MongoDB does, with 82 and a timestamp, because MongoDB's Kafka connector reads its lag there.
// Tokens of earlier versions lack this head, and sort before all that have it.
constexpr std::string_view kTokenHead = "82";
constexpr size_t kTokenHeadDigits = kTokenHead.size() + 16;
// The other parts: format, time, shard, 00, number, and the fragments unless they are 0.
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

std::string TokenWithoutHead(const ChangePosition& position) {
  return absl::StrFormat("%s%016x%s00%08x%s", ToAbsl(kTokenFormat), position.time,
                         absl::BytesToHexString(position.shard), position.number,
                         position.fragments == 0 ? "" : absl::StrFormat("%08x", position.fragments));
}

}  // namespace

std::string TokenOf(const ChangePosition& position) {
  constexpr uint64_t kSecond = HybridSpan(std::chrono::seconds(1));
  return absl::StrFormat("%s%08x%08x%s", ToAbsl(kTokenHead), std::min<uint64_t>(position.time / kSecond, UINT32_MAX),
                         position.time % kSecond, TokenWithoutHead(position));
}

absl::StatusOr<ChangePosition> ParseChangeToken(std::string_view whole) {
  const bool has_head = whole.starts_with(kTokenHead) && whole.size() > kTokenHeadDigits;
  const std::string_view token = whole.substr(has_head ? kTokenHeadDigits : 0);
  ChangePosition position;
  if (token.size() >= kShortestToken && token.find_first_not_of("0123456789abcdef") == std::string_view::npos) {
    position.time = FromHexDigits<uint64_t>(token.substr(kTokenFormat.size(), kTimeDigits));
    std::string_view rest = token.substr(kTokenFormat.size() + kTimeDigits);
    size_t digits = 0;  // of the shard; no name contains a zero
    while (digits + 2 <= rest.size() && rest.substr(digits, 2) != "00") digits += 2;
    position.shard = BytesOfHex(rest.substr(0, digits));
    rest.remove_prefix(std::min(digits + 2, rest.size()));
    position.number = FromHexDigits<uint32_t>(rest.substr(0, kNumberDigits));
    if (rest.size() > kNumberDigits)
      position.fragments = FromHexDigits<uint32_t>(rest.substr(kNumberDigits, kNumberDigits));
  }
  // As in MongoDB, zeros at the end change nothing.
  const std::string exact = has_head ? TokenOf(position) : TokenWithoutHead(position);
  const bool is_exact = whole.starts_with(exact) && whole.size() % 2 == 0 &&
                        whole.find_first_not_of('0', exact.size()) == std::string_view::npos;
  if (position.time != 0 && position.time < INT64_MAX && is_exact) return position;
  return InvalidArgument("resume token: expected the token of an event or an answer of a Terrane change stream");
}

}  // namespace terrane::proxy
