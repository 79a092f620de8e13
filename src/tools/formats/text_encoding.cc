#include "tools/formats/text_encoding.h"

#include <errno.h>
#include <iconv.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_format.h"
#include "common/base/status.h"
#include "common/base/utf8.h"

namespace terrane::formats {
namespace {

using namespace std::string_view_literals;

constexpr size_t kConvertedBytes = 64 << 10;

// The byte-order marks with which text can begin. The mark of UTF-32LE begins with that of UTF-16LE, so it must be
// tried first.
struct Mark {
  std::string_view bytes;
  const char* encoding;
};
constexpr std::array kMarks = {
    Mark{"\xef\xbb\xbf"sv, "UTF-8"}, Mark{"\xff\xfe\0\0"sv, "UTF-32LE"}, Mark{"\0\0\xfe\xff"sv, "UTF-32BE"},
    Mark{"\xff\xfe"sv, "UTF-16LE"},  Mark{"\xfe\xff"sv, "UTF-16BE"},     Mark{"\x84\x31\x95\x33"sv, "GB18030"},
};

// Recognizes UTF-16 and UTF-32 without a mark, if the text begins with ASCII characters. nullptr: it is neither.
const char* WideEncodingOf(std::string_view begin) {
  if (begin.size() < 4) return nullptr;
  std::string zeros;
  for (const char c : begin.substr(0, 4)) zeros += c == '\0' ? '0' : 'x';
  if (zeros == "x0x0") return "UTF-16LE";
  if (zeros == "0x0x") return "UTF-16BE";
  if (zeros == "x000") return "UTF-32LE";
  if (zeros == "000x") return "UTF-32BE";
  return nullptr;
}

// Translates common names of encodings that iconv does not know.
std::string NameForIconv(std::string_view name) {
  std::string plain;
  for (const char c : name) {
    if (c != '-' && c != '_' && c != ' ') plain += static_cast<char>(absl::ascii_tolower(c));
  }
  if (plain == "utf8" || plain == "utf8sig") return "UTF-8";
  if (plain == "latin1" || plain == "iso88591") return "ISO-8859-1";
  if (plain == "ansi" || plain == "windows1252") return "WINDOWS-1252";
  if (plain == "macroman") return "MACINTOSH";
  return std::string(name);
}

size_t UnitOf(std::string_view encoding) {
  if (encoding.starts_with("UTF-32")) return 4;
  return encoding.starts_with("UTF-16") ? 2 : 1;
}

class Converter {
 public:
  explicit Converter(const std::string& encoding)
      : converter_(iconv_open("UTF-8", encoding.c_str())), unit_(UnitOf(encoding)) {}
  ~Converter() {
    if (known()) iconv_close(converter_);
  }
  Converter(const Converter&) = delete;
  Converter& operator=(const Converter&) = delete;

  bool known() const { return converter_ != reinterpret_cast<iconv_t>(-1); }

  // Converts the beginning of `in` and returns the number of bytes used. `last`: nothing follows after `in`.
  size_t Convert(std::string_view in, bool last, std::string* out) {
    char* from = const_cast<char*>(in.data());
    size_t left = in.size();
    while (left > 0) {
      char room[16 * 1024];
      char* to = room;
      size_t free = sizeof room;
      const size_t result = iconv(converter_, &from, &left, &to, &free);
      out->append(room, to - room);
      if (result != static_cast<size_t>(-1) || errno == E2BIG) continue;
      if (errno == EINVAL && !last) break;  // the rest of the character comes with the next bytes
      out->append(kUnreadable);
      const size_t skipped = std::min(left, unit_);
      from += skipped;
      left -= skipped;
    }
    return in.size() - left;
  }

 private:
  const iconv_t converter_;
  const size_t unit_;
};

class TextSource : public ByteSource {
 public:
  TextSource(std::unique_ptr<ByteSource> source, std::string encoding, std::unique_ptr<Converter> converter)
      : source_(std::move(source)), encoding_(std::move(encoding)), converter_(std::move(converter)) {}

  absl::StatusOr<size_t> Read(char* buffer, size_t size) override {
    if (!begun_) TERRANE_RETURN_IF_ERROR(Begin());
    while (at_ == text_.size()) {
      if (converter_ == nullptr) return source_->Read(buffer, size);
      if (ended_) return 0;
      TERRANE_RETURN_IF_ERROR(Fill(input_.size() + 1));
      text_.clear();
      at_ = 0;
      input_.erase(0, converter_->Convert(input_, ended_, &text_));
    }
    const size_t count = std::min(size, text_.size() - at_);
    memcpy(buffer, text_.data() + at_, count);
    at_ += count;
    return count;
  }

 private:
  // Reads until there are `count` bytes of input or the source has ended.
  absl::Status Fill(size_t count) {
    while (input_.size() < count && !ended_) {
      const size_t before = input_.size();
      input_.resize(before + kConvertedBytes);
      absl::StatusOr<size_t> got = source_->Read(input_.data() + before, kConvertedBytes);
      input_.resize(before + (got.ok() ? *got : 0));
      TERRANE_RETURN_IF_ERROR(got.status());
      ended_ = *got == 0;
    }
    return absl::OkStatus();
  }

  absl::Status Begin() {
    TERRANE_RETURN_IF_ERROR(Fill(4));
    begun_ = true;
    const char* found = nullptr;
    for (const Mark& mark : kMarks) {
      if (!input_.starts_with(mark.bytes)) continue;
      found = mark.encoding;
      input_.erase(0, mark.bytes.size());
      break;
    }
    if (found == nullptr && encoding_.empty()) found = WideEncodingOf(input_);
    if (found != nullptr) {
      converter_ = found == "UTF-8"sv ? nullptr : std::make_unique<Converter>(found);
      if (converter_ != nullptr && !converter_->known())
        return InvalidArgument("the text is ", found, ", which this machine cannot convert");
    }
    if (converter_ == nullptr) {
      if (const size_t nul = input_.substr(0, 1024).find('\0'); nul != std::string::npos) {
        return InvalidArgument("this is not text: byte ", nul + 1, " is NUL");
      }
      text_ = std::exchange(input_, {});
    } else {
      input_.erase(0, converter_->Convert(input_, ended_, &text_));
    }
    return absl::OkStatus();
  }

  const std::unique_ptr<ByteSource> source_;
  const std::string encoding_;            // that the caller named
  std::unique_ptr<Converter> converter_;  // nullptr: the source is UTF-8
  bool begun_ = false;
  bool ended_ = false;  // the source
  std::string input_;   // not converted yet
  std::string text_;    // converted, read up to at_
  size_t at_ = 0;
};

}  // namespace

absl::StatusOr<std::unique_ptr<ByteSource>> ToUtf8(std::unique_ptr<ByteSource> source, const std::string& encoding) {
  const std::string name = encoding.empty() ? "UTF-8" : NameForIconv(encoding);
  std::unique_ptr<Converter> converter;
  if (name != "UTF-8") {
    converter = std::make_unique<Converter>(name);
    if (!converter->known()) {
      return InvalidArgument("no encoding ", encoding, ". Examples: windows-1252, iso-8859-15, shift_jis, utf-16le");
    }
  }
  return std::make_unique<TextSource>(std::move(source), encoding, std::move(converter));
}

absl::Status CheckUtf8(std::string_view text, int64_t line, int64_t column) {
  while (!text.empty()) {
    const size_t length = Utf8Length(text);
    if (length == 0) {
      const std::string place = StrCat("line ", line, " column ", column);
      if (text.starts_with(kUnreadable)) return InvalidArgument(place, ": unreadable in the encoding of the file");
      return InvalidArgument(place, ": the byte ", absl::StrFormat("%02X", static_cast<unsigned char>(text[0])),
                             " is not UTF-8. If the file has another encoding, name it: --encoding windows-1252");
    }
    const bool line_ends = text[0] == '\n';
    line += line_ends;
    column = line_ends ? 1 : column + 1;
    text.remove_prefix(length);
  }
  return absl::OkStatus();
}

std::string GuessText(std::string_view text) {
  Converter converter("WINDOWS-1252");
  std::string out;
  while (!text.empty()) {
    if (const size_t length = Utf8Length(text); length > 0) {
      out.append(text.substr(0, length));
      text.remove_prefix(length);
      continue;
    }
    const bool marked = text.starts_with(kUnreadable);
    std::string guess;
    if (!marked && converter.known()) converter.Convert(text.substr(0, 1), true, &guess);
    out += guess.empty() || guess == kUnreadable ? "\xef\xbf\xbd" : guess;
    text.remove_prefix(marked ? kUnreadable.size() : 1);
  }
  return out;
}

}  // namespace terrane::formats
