#include "common/base/escaped_output.h"

#include <algorithm>

#include "absl/strings/str_format.h"
#include "common/base/utf8.h"

namespace terrane::tools {
namespace {

bool IsControlCode(unsigned char code) {
  return code < ' ' || (code >= 0x7f && code < 0xa0);
}

bool BeginsWithLayout(std::string_view text) {
  return text.starts_with('\n') || text.starts_with('\t') || text.starts_with("\r\n");
}

std::string WithEscapes(std::string_view text, bool keeps_layout) {
  constexpr char kLeadOfUpperControls = '\xc2';  // followed by the code itself
  std::string escaped;
  escaped.reserve(text.size());
  while (!text.empty()) {
    const size_t length = std::max<size_t>(Utf8Length(text), 1);
    const auto code = static_cast<unsigned char>(text[length - 1]);
    const bool is_control = (length == 1 || text.front() == kLeadOfUpperControls) && IsControlCode(code);
    if (is_control && !(keeps_layout && BeginsWithLayout(text))) {
      absl::StrAppendFormat(&escaped, "\\u%04x", code);
    } else {
      escaped += text.substr(0, length);
    }
    text.remove_prefix(length);
  }
  return escaped;
}

}  // namespace

std::string EscapeControls(std::string_view text) {
  return WithEscapes(text, /*keeps_layout=*/false);
}

EscapedOutput::EscapedOutput(std::ostream& target) : std::ostream(nullptr) {
  buffer_.target = target.rdbuf();
  if (buffer_.target != nullptr) rdbuf(&buffer_);
  setstate(target.rdstate());
  flags(target.flags());
  tie(target.tie());
}

void EscapedOutput::ReturnToStartOfLine(std::ostream& out) {
  auto* const escaped = dynamic_cast<Buffer*>(out.rdbuf());
  if (escaped == nullptr) {
    out << '\r';
  } else if (const sentry ready(out); ready) {
    escaped->target->sputc('\r');
  }
}

std::streamsize EscapedOutput::Buffer::xsputn(const char* bytes, std::streamsize size) {
  if (!escapes) return target->sputn(bytes, size);
  const std::string text = WithEscapes({bytes, static_cast<size_t>(size)}, /*keeps_layout=*/true);
  return target->sputn(text.data(), std::ssize(text)) == std::ssize(text) ? size : 0;
}

EscapedOutput::Buffer::int_type EscapedOutput::Buffer::overflow(int_type c) {
  if (traits_type::eq_int_type(c, traits_type::eof())) return traits_type::not_eof(c);
  const char byte = traits_type::to_char_type(c);
  return xsputn(&byte, 1) == 1 ? c : traits_type::eof();
}

}  // namespace terrane::tools
