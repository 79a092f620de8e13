#include "common/base/utf8.h"

#include <cstdint>
#include <cstring>
#include <utility>

#include "absl/strings/str_format.h"

namespace terrane {
namespace {

template <typename Mend>
std::string MendUtf8(std::string text, Mend mend) {
  if (IsUtf8(text)) return text;
  std::string mended;
  for (std::string_view rest = text; !rest.empty();) {
    const size_t length = Utf8Length(rest);
    if (length == 0) mend(static_cast<uint8_t>(rest[0]), &mended);
    mended.append(rest.substr(0, length));
    rest.remove_prefix(length == 0 ? 1 : length);
  }
  return mended;
}

}  // namespace

size_t Utf8Length(std::string_view text) {
  if (text.empty()) return 0;
  const auto byte = [text](size_t i) { return static_cast<uint8_t>(text[i]); };
  const uint8_t lead = byte(0);
  if (lead < 0x80) return 1;
  const size_t length = lead < 0xC2 ? 0 : lead < 0xE0 ? 2 : lead < 0xF0 ? 3 : lead < 0xF5 ? 4 : 0;
  if (length == 0 || text.size() < length) return 0;
  // The allowed second bytes exclude longer forms, surrogates and values above U+10FFFF.
  const uint8_t least = lead == 0xE0 ? 0xA0 : lead == 0xF0 ? 0x90 : 0x80;
  const uint8_t most = lead == 0xED ? 0x9F : lead == 0xF4 ? 0x8F : 0xBF;
  if (byte(1) < least || byte(1) > most) return 0;
  for (size_t i = 2; i < length; ++i) {
    if (byte(i) < 0x80 || byte(i) > 0xBF) return 0;
  }
  return length;
}

bool IsUtf8(std::string_view text) {
  while (!text.empty()) {
    for (uint64_t word = 0; text.size() >= sizeof(word); text.remove_prefix(sizeof(word))) {
      std::memcpy(&word, text.data(), sizeof(word));
      if ((word & 0x8080808080808080) != 0) break;
    }
    if (text.empty()) break;
    const size_t length = Utf8Length(text);
    if (length == 0) return false;
    text.remove_prefix(length);
  }
  return true;
}

std::string EscapeBrokenUtf8(std::string text) {
  return MendUtf8(std::move(text), [](uint8_t byte, std::string* out) { absl::StrAppendFormat(out, "\\x%02x", byte); });
}

std::string ReplaceBrokenUtf8(std::string text) {
  return MendUtf8(std::move(text), [](uint8_t, std::string* out) { out->append("\uFFFD"); });
}

}  // namespace terrane
