#include "net/rpc/subject_text.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "common/base/hex.h"
#include "common/base/strings.h"

namespace terrane::rpc {
namespace {

// Up to the comma or plus sign that ends it.
std::string TakeAttributeValue(std::string_view* text) {
  std::string value;
  size_t without_blanks = 0;
  *text = FromAbsl(absl::StripLeadingAsciiWhitespace(ToAbsl(*text)));
  while (!text->empty() && text->front() != ',' && text->front() != '+') {
    const bool escaped = text->front() == '\\';
    const std::string_view digits = text->substr(1, 2);
    const bool beyond_ascii =
        escaped && digits.size() == 2 && digits[0] >= '8' && std::ranges::all_of(digits, absl::ascii_isxdigit);
    const std::string_view piece = text->substr(0, beyond_ascii ? 3 : escaped ? 2 : 1);
    value += beyond_ascii ? BytesOfHex(digits) : std::string(piece);
    if (piece != " ") without_blanks = value.size();
    text->remove_prefix(piece.size());
  }
  return value.substr(0, without_blanks);
}

}  // namespace

std::string NormalSubject(std::string_view text) {
  const auto is_of_type = [](unsigned char c) { return absl::ascii_isalnum(c) || c == '.' || c == '-'; };
  std::string normal;
  while (true) {
    const size_t equals = text.find('=');
    const std::string_view type = FromAbsl(absl::StripAsciiWhitespace(ToAbsl(text.substr(0, equals))));
    if (equals == std::string_view::npos || type.empty() || !std::ranges::all_of(type, is_of_type)) return "";
    text.remove_prefix(equals + 1);
    StrAppend(&normal, type, "=", TakeAttributeValue(&text));
    if (text.empty()) return normal;
    normal += text.front();
    text.remove_prefix(1);
  }
}

}  // namespace terrane::rpc
