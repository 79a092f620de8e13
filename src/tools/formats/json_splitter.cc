#include "tools/formats/json_splitter.h"

#include <algorithm>
#include <array>

#include "tools/formats/file_format.h"
#include "tools/formats/text_encoding.h"

namespace terrane::formats {
namespace {

// If a piece is too long, only this much of its text before at_ is kept. That is enough to see how the current line
// begins.
constexpr size_t kLookBack = 1024;

using CharacterSet = std::array<bool, 256>;
constexpr CharacterSet SetOf(std::string_view characters) {
  CharacterSet set = {};
  for (const char c : characters) set[static_cast<unsigned char>(c)] = true;
  return set;
}
constexpr CharacterSet kInContainer = SetOf("\"{}[]\n#");
constexpr CharacterSet kInShellContainer = SetOf("\"{}[]\n#'`/");
constexpr CharacterSet kInString = SetOf("\"\\\n");
constexpr CharacterSet kInOther = SetOf("\"\n,]");

// Returns the first position from `at` on whose character is in the set, or the size of the text if there is none.
size_t Skip(const std::string& text, size_t at, const CharacterSet& set) {
  const char* const data = text.data();
  const size_t size = text.size();
  while (at < size && !set[static_cast<unsigned char>(data[at])]) ++at;
  return at;
}

bool IsSpace(char c) {
  return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

}  // namespace

void JsonSplitter::Feed(std::string_view text) {
  if (kind_ == Kind::kNone) {
    DropBefore(at_);
  } else if (!too_long_ && at_ - begin_ <= max_text_) {
    DropBefore(begin_);
  } else {
    too_long_ = true;
    // The text at first_inner_line_ may be dropped below. With 2, the piece no longer ends there.
    inner_lines_ = inner_lines_ > 0 ? 2 : 0;
    DropBefore(at_ - std::min(at_, kLookBack));
    begin_ = 0;
  }
  text_.append(text);
}

std::optional<JsonPiece> JsonSplitter::Next() {
  if (kind_ == Kind::kNone) {
    kind_ = FindBegin();
    if (kind_ == Kind::kNone) return std::nullopt;
    begin_ = at_;
    begin_line_ = line_;
    begin_column_ = ColumnOf(at_);
    open_.clear();
    in_string_ = escaped_ = broken_ = too_long_ = false;
    inner_lines_ = 0;
  }
  if (!(kind_ == Kind::kContainer ? FindEndOfContainer() : FindEndOfOther())) {
    if (!ended_) return std::nullopt;
    end_ = at_;
    if (kind_ == Kind::kContainer && inner_lines_ == 1) EndBefore(first_inner_line_);
  }
  return TakePiece();
}

void JsonSplitter::EndBefore(const LineBegin& begin) {
  end_ = at_ = column_at_ = begin.at;
  line_ = begin.line;
  column_ = begin.column;
}

JsonPiece JsonSplitter::TakePiece() {
  kind_ = Kind::kNone;
  while (end_ > begin_ && IsSpace(text_[end_ - 1])) --end_;
  JsonPiece piece{.text = {}, .line = begin_line_, .column = begin_column_};
  piece.too_long = too_long_ || end_ - begin_ > max_text_;
  if (!piece.too_long) piece.text = std::string_view(text_).substr(begin_, end_ - begin_);
  return piece;
}

JsonSplitter::Kind JsonSplitter::FindBegin() {
  while (at_ < text_.size()) {
    if (in_comment_) {
      at_ = std::min(text_.find('\n', at_), text_.size());
      in_comment_ = at_ == text_.size();
      continue;
    }
    const std::string_view rest = std::string_view(text_).substr(at_);
    switch (rest[0]) {
      case '\n':
        ++at_;
        NextLine();
        break;
      case ' ':
      case '\t':
      case '\r':
      case ',':
      case '\x1e':  // begins each document of a JSON text sequence (RFC 7464)
        ++at_;
        break;
      case '#': {
        const std::optional<bool> remark = StartsWith(kRemark);
        if (!remark) return Kind::kNone;
        if (*remark) array_line_ = 0;
        in_comment_ = true;
        break;
      }
      case '/':
        if (rest.size() < 2 && !ended_) return Kind::kNone;
        if (shell_syntax_ && rest.starts_with("/*")) {
          const std::optional<ShellLiteral> comment = FindShellLiteral();
          if (!comment) return Kind::kNone;
          if (!comment->closed) return Kind::kOther;
          SkipBytes(comment->bytes);
          break;
        }
        if (!rest.starts_with("//")) return Kind::kOther;
        in_comment_ = true;
        break;
      case '\xef':
        if (rest.size() < kByteOrderMark.size() && !ended_) return Kind::kNone;
        if (!rest.starts_with(kByteOrderMark)) return Kind::kOther;
        column_ = ColumnOf(at_);  // the mark does not count as a character
        at_ += kByteOrderMark.size();
        column_at_ = at_;
        break;
      case '[':
        if (array_line_ > 0) return Kind::kContainer;
        array_line_ = line_;
        ++at_;
        break;
      case ']':
        if (array_line_ == 0) return Kind::kOther;
        array_line_ = 0;
        ++at_;
        break;
      case '{':
        return Kind::kContainer;
      default:
        return Kind::kOther;
    }
  }
  return Kind::kNone;
}

bool JsonSplitter::FindEndOfContainer() {
  while (true) {
    if (escaped_ && at_ < text_.size()) {
      escaped_ = false;
      if (text_[at_] != '\n') ++at_;
    }
    at_ = Skip(text_, at_, in_string_ ? kInString : shell_syntax_ ? kInShellContainer : kInContainer);
    if (at_ == text_.size()) return false;
    const char c = text_[at_];
    if (c == '\n') {
      broken_ = broken_ || in_string_;  // a string cannot contain a line break
      in_string_ = false;
      ++at_;
      NextLine();
    } else if (c == '"') {
      in_string_ = !in_string_;
      ++at_;
    } else if (c == '\\') {
      escaped_ = true;
      ++at_;
    } else if (c == '\'' || c == '`' || c == '/') {
      const std::optional<ShellLiteral> literal = FindShellLiteral();
      if (!literal) return false;
      broken_ = broken_ || !literal->closed;
      SkipBytes(literal->bytes);
    } else if (c == '#') {
      const std::optional<bool> remark = text_[at_ - 1] == '\n' ? StartsWith(kRemark) : false;
      if (!remark) return false;
      if (*remark) {
        EndBefore({at_, line_, 1});
        return true;
      }
      ++at_;
    } else if (c == '{' || c == '[' ? Open(c) : Close(c)) {
      return true;
    }
  }
}

bool JsonSplitter::Open(char bracket) {
  const std::optional<LineBegin> begin = bracket == '{' && at_ > begin_ ? BeginsLine() : std::nullopt;
  if (begin && begin->column <= begin_column_) {
    if (!broken_ && AllowsObject(*begin)) {
      if (++inner_lines_ == 1) first_inner_line_ = *begin;
    } else if (inner_lines_ > 1) {
      broken_ = true;
    } else {
      // The piece ends here, or at the earlier line that began like this, if there was exactly one. JSON allowed an
      // object there, but only because the line before it was cut off.
      EndBefore(inner_lines_ == 1 ? first_inner_line_ : *begin);
      return true;
    }
  }
  open_ += bracket;
  ++at_;
  return false;
}

bool JsonSplitter::Close(char bracket) {
  const char opener = bracket == '}' ? '{' : '[';
  broken_ = broken_ || open_.back() != opener;
  if (const size_t opened = open_.rfind(opener); opened != std::string::npos) open_.resize(opened);
  end_ = ++at_;
  return open_.empty();
}

std::optional<bool> JsonSplitter::StartsWith(std::string_view text) const {
  const std::string_view rest = std::string_view(text_).substr(at_, text.size());
  if (!ended_ && rest.size() < text.size() && text.starts_with(rest)) return std::nullopt;
  return rest == text;
}

std::optional<JsonSplitter::LineBegin> JsonSplitter::BeginsLine() const {
  size_t begin = at_;
  while (begin > begin_ && (text_[begin - 1] == ' ' || text_[begin - 1] == '\t')) --begin;
  if (begin == begin_ || text_[begin - 1] != '\n') return std::nullopt;
  return LineBegin{at_, line_, static_cast<int64_t>(at_ - begin) + 1};
}

bool JsonSplitter::AllowsObject(const LineBegin& begin) const {
  size_t before = begin.at;
  while (before > begin_ && IsSpace(text_[before - 1])) --before;
  if (before == begin_) return true;  // the text before was dropped, because the piece is too long
  const char c = text_[before - 1];
  return c == ':' || c == '[' || (c == ',' && open_.back() == '[');
}

// The piece ends with its line. Inside of an array, a comma or the end of the array also ends it.
bool JsonSplitter::FindEndOfOther() {
  while (true) {
    if (escaped_ && at_ < text_.size()) {
      escaped_ = false;
      if (text_[at_] != '\n') ++at_;
    }
    at_ = Skip(text_, at_, in_string_ ? kInString : kInOther);
    if (at_ == text_.size()) return false;
    const char c = text_[at_];
    if (c == '\n' || (!in_string_ && c != '"' && array_line_ > 0)) {
      end_ = at_;
      return true;
    }
    if (c == '"') in_string_ = !in_string_;
    escaped_ = c == '\\';
    ++at_;
  }
}

std::optional<ShellLiteral> JsonSplitter::FindShellLiteral() const {
  // A comment without an end must not swallow the file.
  constexpr size_t kLongestComment = 64 << 10;
  const std::string_view rest = std::string_view(text_).substr(at_);
  const size_t longest = rest.starts_with("/*") ? kLongestComment : max_text_;
  ShellLiteral literal = ShellLiteralAt(rest.substr(0, longest));
  if (literal.bytes == rest.size() && !ended_) return std::nullopt;
  if (!literal.closed) literal.bytes = std::min(literal.bytes, rest.substr(0, literal.bytes).find('\n'));
  return literal;
}

void JsonSplitter::SkipBytes(size_t bytes) {
  for (const size_t end = at_ + bytes; at_ < end;) {
    if (text_[at_++] == '\n') NextLine();
  }
}

void JsonSplitter::NextLine() {
  ++line_;
  column_ = 1;
  column_at_ = at_;
}

int64_t JsonSplitter::ColumnOf(size_t at) {
  const auto from = text_.begin() + static_cast<std::ptrdiff_t>(column_at_);
  const auto to = text_.begin() + static_cast<std::ptrdiff_t>(at);
  column_ += std::count_if(from, to, [](char c) { return (c & 0xc0) != 0x80; });
  column_at_ = at;
  return column_;
}

void JsonSplitter::DropBefore(size_t at) {
  if (column_at_ < at) ColumnOf(at);
  text_.erase(0, at);
  at_ -= at;
  column_at_ -= at;
  begin_ -= std::min(begin_, at);
  first_inner_line_.at -= std::min(first_inner_line_.at, at);
}

}  // namespace terrane::formats
