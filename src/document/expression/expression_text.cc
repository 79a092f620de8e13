#include "document/expression/expression_text.h"

#include <charconv>
#include <cmath>
#include <cstring>

#include "absl/strings/escaping.h"
#include "common/base/strings.h"
#include "document/bytes.h"
#include "document/expression/expression_dates.h"

namespace terrane::document::expression {
namespace {

std::string DoubleToText(double value) {
  if (std::isnan(value)) return "NaN";
  if (std::isinf(value)) return value < 0 ? "-Infinity" : "Infinity";
  char text[32];
  // The fewest digits that give the same double again.
  const bool plain = value == 0 || (std::fabs(value) >= 1e-4 && std::fabs(value) < 1e16);
  return {
      text,
      std::to_chars(text, std::end(text), value, plain ? std::chars_format::fixed : std::chars_format::scientific).ptr};
}

// Among the eight bytes from `at` on.
size_t CodePointsInWord(std::string_view text, size_t at) {
  constexpr uint64_t kOnes = 0x0101010101010101;
  const auto word = LoadLittle<uint64_t>(text, at);
  const uint64_t beginnings = (~word >> 7U | word >> 6U) & kOnes;
  return beginnings * kOnes >> 56U;
}

}  // namespace

bool IsContinuation(char c) {
  return (static_cast<unsigned char>(c) & 0xC0) == 0x80;
}

size_t FindText(std::string_view text, std::string_view wanted, size_t from) {
  if (from > text.size() || text.size() - from < wanted.size()) return std::string_view::npos;
  if (wanted.empty()) return from;
  const void* found = ::memmem(text.data() + from, text.size() - from, wanted.data(), wanted.size());
  return found == nullptr ? std::string_view::npos : static_cast<size_t>(static_cast<const char*>(found) - text.data());
}

size_t CountCodePoints(std::string_view text) {
  size_t count = 0, i = 0;
  for (; i + sizeof(uint64_t) <= text.size(); i += sizeof(uint64_t)) count += CodePointsInWord(text, i);
  for (; i < text.size(); ++i) count += IsContinuation(text[i]) ? 0 : 1;
  return count;
}

size_t ByteOfCodePoint(std::string_view text, size_t n) {
  size_t i = 0;
  for (; n >= sizeof(uint64_t) && i + sizeof(uint64_t) <= text.size(); i += sizeof(uint64_t))
    n -= CodePointsInWord(text, i);
  for (; i < text.size(); ++i) {
    if (!IsContinuation(text[i]) && n-- == 0) return i;
  }
  return text.size();
}

std::optional<std::string> ToText(ValueView value) {
  switch (value.type()) {
    case Type::kString:
    case Type::kSymbol:
      return std::string(value.AsString());
    case Type::kInt32:
    case Type::kInt64:
      return std::to_string(value.AsInt64());
    case Type::kDouble:
      return DoubleToText(value.AsDouble());
    case Type::kDecimal128:
      return DecimalToString(value.AsDecimal128());
    case Type::kBool:
      return value.AsBool() ? "true" : "false";
    case Type::kDate:
      return DateToText(value.AsDateMs());
    case Type::kObjectId:
      return absl::BytesToHexString(ToAbsl(value.AsObjectId()));
    default:
      return std::nullopt;
  }
}

}  // namespace terrane::document::expression
