#include "document/expression/binary_text.h"

#include <algorithm>
#include <optional>
#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "common/base/hex.h"
#include "common/base/status.h"
#include "document/utf8.h"

namespace terrane::document::expression {
namespace {

constexpr size_t kBytesOfUuid = 16;
constexpr size_t kDashesOfUuid[] = {8, 13, 18, 23};

absl::Status NeedsBinaryFormat() {
  return InvalidArgument("binary data and text need a format: base64, base64url, hex, utf8 or uuid");
}

std::optional<std::string> ReadHexDigits(std::string_view text) {
  if (text.size() % 2 != 0 || !std::ranges::all_of(text, absl::ascii_isxdigit)) return std::nullopt;
  return BytesOfHex(text);
}

std::optional<std::string> ReadBinaryText(std::string_view text, std::string_view format) {
  std::string bytes(text);
  if (format == "utf8") return bytes;
  if (format == "hex") return ReadHexDigits(text);
  if (format == "uuid") {
    const auto has_dash = [text](size_t place) { return place < text.size() && text[place] == '-'; };
    const bool fits =
        std::ranges::all_of(kDashesOfUuid, has_dash) && std::erase(bytes, '-') == std::size(kDashesOfUuid);
    return fits ? ReadHexDigits(bytes) : std::nullopt;
  }
  // Abseil would skip spaces, and take dots for padding.
  if (text.find_first_of(". \t\n\v\f\r") != text.npos || text.find('\0') != text.npos) return std::nullopt;
  const bool is_read = format == "base64" ? text.size() % 4 == 0 && absl::Base64Unescape(ToAbsl(text), &bytes)
                                          : absl::WebSafeBase64Unescape(ToAbsl(text), &bytes);
  return is_read ? std::optional(std::move(bytes)) : std::nullopt;
}

absl::StatusOr<Value> CheckedBinary(std::string_view bytes, uint8_t subtype) {
  if (subtype == kUuidSubtype && bytes.size() != kBytesOfUuid) return InvalidArgument("a UUID has 16 bytes");
  return Value::Binary(bytes, subtype);
}

}  // namespace

bool IsBinaryFormat(std::string_view format) {
  constexpr std::string_view kFormats[] = {"auto", "base64", "base64url", "hex", "utf8", "uuid"};
  return std::ranges::count(kFormats, format) > 0;
}

absl::StatusOr<Value> TextOfBinary(ValueView binary, std::string_view format) {
  const absl::string_view bytes = ToAbsl(binary.AsBinary());
  const bool is_uuid = binary.BinarySubtype() == kUuidSubtype && bytes.size() == kBytesOfUuid;
  if (format == "auto") format = is_uuid ? "uuid" : "base64";
  if (format == "base64") return Value::String(absl::Base64Escape(bytes));
  if (format == "base64url") return Value::String(absl::WebSafeBase64Escape(bytes));
  if (format == "hex") return Value::String(absl::AsciiStrToUpper(absl::BytesToHexString(bytes)));
  if (format == "utf8" && IsUtf8(binary.AsBinary())) return Value::String(binary.AsBinary());
  if (format.empty()) return NeedsBinaryFormat();
  if (format != "uuid" || !is_uuid) return InvalidArgument("the binary data does not fit the format ", format);
  std::string text = absl::BytesToHexString(bytes);
  for (const size_t place : kDashesOfUuid) text.insert(place, 1, '-');
  return Value::String(text);
}

absl::StatusOr<Value> BinaryOf(ValueView value, std::string_view format, uint8_t subtype) {
  if (value.type() == Type::kBinary) return CheckedBinary(value.AsBinary(), subtype);
  if (format.empty() || format == "auto") return NeedsBinaryFormat();
  if ((format == "uuid") != (subtype == kUuidSubtype))
    return InvalidArgument("the format uuid and the subtype 4 need each other");
  const std::optional<std::string> bytes = ReadBinaryText(value.AsString(), format);
  if (!bytes) return InvalidArgument("the text does not fit the format ", format);
  return CheckedBinary(*bytes, subtype);
}

}  // namespace terrane::document::expression
