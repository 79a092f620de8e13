#include "document/regex_pattern.h"

#include <re2/re2.h>

#include <algorithm>
#include <charconv>
#include <map>

#include "absl/strings/str_replace.h"
#include "common/base/status.h"
#include "document/utf8.h"

namespace terrane::document {
namespace {

constexpr int kMaxGroups = 250;  // nested, as in PCRE2
// For RegexPattern::cost and is_huge.
constexpr int64_t kCostOfProperty = 1500;
constexpr int64_t kHugeItems = 1'000'000;
constexpr int64_t kHugeProperties = 1000;

// For use inside brackets. RE2's \s does not include the vertical tab, and its \v matches only that.
constexpr std::string_view kSpace = R"(\t-\r )", kNotSpace = R"(\x{0}-\x{8}\x{e}-\x{1f}!-\x{10ffff})";
constexpr std::string_view kVertical = R"(\n-\r\x{85}\x{2028}\x{2029})";
constexpr std::string_view kNotVertical = R"(\x{0}-\x{9}\x{e}-\x{84}\x{86}-\x{2027}\x{202a}-\x{10ffff})";
constexpr std::string_view kHorizontal = R"(\t \x{a0}\x{1680}\x{180e}\x{2000}-\x{200a}\x{202f}\x{205f}\x{3000})";
constexpr std::string_view kNotHorizontal =
    R"(\x{0}-\x{8}\x{a}-\x{1f}!-\x{9f}\x{a1}-\x{167f}\x{1681}-\x{180d}\x{180f}-\x{1fff})"
    R"(\x{200b}-\x{202e}\x{2030}-\x{205e}\x{2060}-\x{2fff}\x{3001}-\x{10ffff})";
constexpr std::string_view kNever = R"([^\x{0}-\x{10ffff}])";

// If the escape stands for a set of characters, returns the set for use in brackets.
std::optional<std::string_view> SetOf(char escape) {
  switch (escape) {
    case 'd':
      return "0-9";
    case 'D':
      return R"(\D)";
    case 'w':
      return R"(\w)";
    case 'W':
      return R"(\W)";
    case 's':
      return kSpace;
    case 'S':
      return kNotSpace;
    case 'h':
      return kHorizontal;
    case 'H':
      return kNotHorizontal;
    case 'v':
      return kVertical;
    case 'V':
      return kNotVertical;
    default:
      return std::nullopt;
  }
}

bool IsDigit(char c) {
  return c >= '0' && c <= '9';
}
bool IsLetter(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}
bool IsOctal(char c) {
  return c >= '0' && c <= '7';
}

template <typename... Args>
absl::Status NotSupported(Args&&... what) {
  return InvalidArgument(std::forward<Args>(what)..., " is not supported");
}

std::string CodePoint(uint32_t code) {
  char text[16];
  return StrCat("\\x{", std::string_view(text, std::to_chars(text, text + sizeof(text), code, 16).ptr - text), "}");
}

// A translated piece of the pattern, with what the neighbouring pieces must know.
struct Piece {
  std::string text;
  // The translation for a text whose last newline was removed. There \z never matches.
  std::string cut;
  bool can_be_empty = true;
  bool can_consume = false;
  bool newline_first = false;  // the first consumed character can be a newline
  // The piece can end with a $ after which it consumes nothing. The translation is only exact if no newline follows.
  bool needs_no_newline = false;
  // The piece can end with a ^ of option m. That must not match at the end of the text.
  bool line_start_last = false;
  bool inner_line_start_last = false;  // something can be consumed before that ^
  // With all counted repetitions unrolled.
  int64_t items = 0;
  int64_t properties = 0;
  bool is_one_class = false;  // a quantifier needs no group around it
};

// Parses the pattern by recursive descent.
class Translator {
 public:
  explicit Translator(std::string_view pattern)
      : pattern_(Unquote(pattern)),
        rest_(pattern_),
        newlines_matter_(pattern_.find('$') != pattern_.npos || pattern_.find("\\Z") != pattern_.npos) {}

  absl::StatusOr<RegexPattern> Run(std::string_view options) {
    Flags flags;
    std::string outer = "(?s)";
    for (char option : options) {
      if (option == 'u') continue;  // UTF-8 is always on
      if (option == 'i') outer = "(?si)";
      if (!SetFlag(option, true, &flags) || option == 'U') {
        return InvalidArgument("the option '", std::string(1, option), "' is not supported (i, m, s, u and x are)");
      }
    }
    while (rest_.starts_with("(*UTF8)") || rest_.starts_with("(*UTF)")) rest_.remove_prefix(rest_.find(')') + 1);
    TERRANE_ASSIGN_OR_RETURN(const Piece all, Alternatives(flags, 0));
    if (!rest_.empty()) return InvalidArgument("a ) has no (");
    if (newline_behind_end_ && has_text_end_) return NewlineBehindEnd();
    if (all.inner_line_start_last || (all.line_start_last && has_text_end_)) {
      return NotSupported("with option m, a ^ with nothing after it");
    }
    RegexPattern result;
    result.text = outer + all.text;
    if (has_dollar_) result.without_last_newline = outer + all.cut;
    result.ignore_match_at_end = all.line_start_last;
    result.cost = all.items + kCostOfProperty * all.properties;
    result.is_huge = all.items >= kHugeItems || written_properties_ >= kHugeProperties;
    return result;
  }

 private:
  struct Flags {
    bool i = false, m = false, s = false, x = false, xx = false, swap_greed = false;
  };

  static bool SetFlag(char flag, bool on, Flags* flags) {
    switch (flag) {
      case 'i':
        flags->i = on;
        return true;
      case 'm':
        flags->m = on;
        return true;
      case 's':
        flags->s = on;
        return true;
      case 'x':
        flags->xx = on && flags->x;
        flags->x = on;
        return true;
      case 'U':
        flags->swap_greed = on;
        return true;
      default:
        return false;
    }
  }

  bool Take(std::string_view text) {
    if (!rest_.starts_with(text)) return false;
    rest_.remove_prefix(text.size());
    return true;
  }
  char TakeByte() {
    const char c = rest_.front();
    rest_.remove_prefix(1);
    return c;
  }
  // Takes the next UTF-8 character.
  std::string_view TakeCharacter() {
    size_t size = 1;
    while (size < rest_.size() && (rest_[size] & 0xC0) == 0x80) ++size;
    const std::string_view character = rest_.substr(0, size);
    rest_.remove_prefix(size);
    return character;
  }

  static Piece Both(std::string text) {
    Piece piece;
    piece.items = 1;
    piece.cut = text;
    piece.text = std::move(text);
    return piece;
  }

  // A piece that matches one character. Option i applies to it where it stands, unless `text` says otherwise.
  Piece Set(std::string text) {
    Piece piece = Both(std::move(text));
    piece.can_be_empty = false;
    piece.can_consume = true;
    piece.is_one_class = piece.text.starts_with('[');
    // A property compiles slowly, so one character stands in for it.
    std::string probe = piece.text;
    for (const auto& [property, has_newline] : properties_) {
      if (absl::StrReplaceAll({{property, has_newline ? R"(\n)" : "a"}}, &probe) > 0) piece.properties = 1;
    }
    if (!newlines_matter_) return piece;
    const auto [known, is_new] = sets_.try_emplace(probe);
    if (is_new) known->second = RE2::FullMatch("\n", RE2(StrCat("(?s)", probe), RE2::Quiet));
    piece.newline_first = known->second;
    return piece;
  }

  static Piece Literal(std::string_view character) {
    const auto first = static_cast<unsigned char>(character[0]);
    std::string text(character);
    if (first < 0x20 || first == 0x7F) {
      text = CodePoint(first);
    } else if (first < 0x80 && !IsDigit(character[0]) && !IsLetter(character[0]) && first != '_') {
      text.insert(0, "\\");
    }
    Piece piece = Both(std::move(text));
    piece.can_be_empty = false;
    piece.can_consume = true;
    piece.newline_first = first == '\n';
    return piece;
  }

  absl::StatusOr<Piece> Alternatives(Flags flags, int depth) {
    if (depth > kMaxGroups) return InvalidArgument("groups are nested deeper than ", kMaxGroups, " levels");
    Piece all;
    for (bool first = true;; first = false) {
      TERRANE_ASSIGN_OR_RETURN(Piece next, Sequence(&flags, depth));
      if (first) {
        all = std::move(next);
      } else {
        StrAppend(&all.text, "|", next.text);
        StrAppend(&all.cut, "|", next.cut);
        all.items += next.items;
        all.properties += next.properties;
        all.can_be_empty |= next.can_be_empty;
        all.can_consume |= next.can_consume;
        all.newline_first |= next.newline_first;
        all.needs_no_newline |= next.needs_no_newline;
        all.line_start_last |= next.line_start_last;
        all.inner_line_start_last |= next.inner_line_start_last;
      }
      if (!Take("|")) return all;
    }
  }

  // Parses up to |, ) or the end. Options that are set in between apply until the end of the group.
  absl::StatusOr<Piece> Sequence(Flags* flags, int depth) {
    Piece all;
    for (;;) {
      SkipComments(*flags);
      if (rest_.empty() || rest_[0] == '|' || rest_[0] == ')') return all;
      TERRANE_ASSIGN_OR_RETURN(Piece next, Item(flags, depth));
      do {
        SkipComments(*flags);
        TERRANE_RETURN_IF_ERROR(Repeat(*flags, &next));
      } while (rest_.starts_with("{") && repeated_);
      if (all.needs_no_newline && next.newline_first) {
        if (!next.can_be_empty) return NewlineBehindEnd();
        newline_behind_end_ = true;
      }
      all.inner_line_start_last = next.inner_line_start_last || (all.can_consume && next.line_start_last) ||
                                  (next.can_be_empty && all.inner_line_start_last);
      all.items += next.items;
      all.properties += next.properties;
      all.text += next.text;
      all.cut += next.cut;
      all.newline_first |= all.can_be_empty && next.newline_first;
      all.needs_no_newline = next.needs_no_newline || (next.can_be_empty && all.needs_no_newline);
      all.line_start_last = next.line_start_last || (next.can_be_empty && all.line_start_last);
      all.can_be_empty &= next.can_be_empty;
      all.can_consume |= next.can_consume;
    }
  }

  static absl::Status NewlineBehindEnd() { return NotSupported(R"(a newline after $ or \Z)"); }

  void SkipComments(const Flags& flags) {
    for (;;) {
      if (Take("(?#")) {
        rest_.remove_prefix(std::min(rest_.find(')'), rest_.size() - 1) + 1);
      } else if (flags.x && !rest_.empty() && (rest_[0] == ' ' || (rest_[0] >= '\t' && rest_[0] <= '\r'))) {
        rest_.remove_prefix(1);
      } else if (flags.x && rest_.starts_with("#")) {
        rest_.remove_prefix(std::min(rest_.find('\n'), rest_.size() - 1) + 1);
      } else {
        return;
      }
    }
  }

  // Parses the quantifier after a piece. Sets repeated_ if there is one.
  absl::Status Repeat(const Flags& flags, Piece* item) {
    repeated_ = false;
    size_t size = 0;
    bool none = false;
    int32_t copies = 1;
    if (rest_.starts_with("*") || rest_.starts_with("?")) {
      size = 1;
      none = true;
    } else if (rest_.starts_with("+")) {
      size = 1;
    } else if (rest_.starts_with("{")) {
      const size_t end = rest_.find('}');
      const std::string_view range = rest_.substr(1, end == rest_.npos ? 0 : end - 1);
      const size_t comma = range.find(',');
      const std::string_view min = range.substr(0, comma), max = comma == range.npos ? "" : range.substr(comma + 1);
      if (min.empty() || !std::ranges::all_of(min, IsDigit) || !std::ranges::all_of(max, IsDigit)) {
        return absl::OkStatus();  // then the brace is an ordinary character
      }
      size = end + 1;
      none = min.find_first_not_of('0') == min.npos;
      const std::string_view most = max.empty() ? min : max;
      std::from_chars(most.data(), most.data() + most.size(), copies);
    }
    if (size == 0) return absl::OkStatus();
    std::string quantifier(rest_.substr(0, size));
    rest_.remove_prefix(size);
    SkipComments(flags);
    if (Take("?")) quantifier += '?';
    if (rest_.starts_with("+")) return NotSupported("the possessive quantifier ", quantifier, "+");
    if (item->needs_no_newline && item->newline_first) {
      if (quantifier[0] == '{' && !none) return NewlineBehindEnd();
      newline_behind_end_ = true;
    }
    item->inner_line_start_last |= item->can_consume && item->line_start_last;
    for (std::string* text : {&item->text, &item->cut})
      *text = item->is_one_class ? *text + quantifier : StrCat("(?:", *text, ")", quantifier);
    item->is_one_class = false;
    for (int64_t* count : {&item->items, &item->properties})
      *count = std::min(*count, kHugeItems) * std::clamp<int64_t>(copies, 1, kHugeItems);
    item->can_be_empty |= none;
    repeated_ = true;
    return absl::OkStatus();
  }

  absl::StatusOr<Piece> Item(Flags* flags, int depth) {
    switch (rest_[0]) {
      case '(':
        return Group(flags, depth);
      case '[':
        return Class(*flags);
      case '\\':
        rest_.remove_prefix(1);
        return Escape();
      case '.':
        rest_.remove_prefix(1);
        return Set(flags->s ? "." : R"([^\n])");
      case '^': {
        rest_.remove_prefix(1);
        Piece piece = Both(flags->m ? "(?m:^)" : R"(\A)");
        piece.line_start_last = flags->m;
        return piece;
      }
      case '$':
        rest_.remove_prefix(1);
        return flags->m ? Both("(?m:$)") : Dollar();
      case '*':
      case '+':
      case '?':
        return InvalidArgument(rest_.substr(0, 1), " has nothing before it to repeat");
      default:
        return Literal(TakeCharacter());
    }
  }

  Piece Dollar() {
    has_dollar_ = true;
    Piece piece = Both(R"(\z)");
    piece.needs_no_newline = true;
    return piece;
  }

  // No captures are needed, so every group becomes (?:..).
  absl::StatusOr<Piece> Group(Flags* flags, int depth) {
    rest_.remove_prefix(1);
    if (rest_.starts_with("*")) return NotSupported("(", rest_.substr(0, rest_.find_first_of(":)")), ")");
    Flags inner = *flags;
    std::string head = "(?:";
    if (Take("?")) {
      if (rest_.starts_with("=") || rest_.starts_with("!") || rest_.starts_with("<=") || rest_.starts_with("<!")) {
        return NotSupported("look-around (?", rest_.substr(0, rest_[0] == '<' ? 2 : 1));
      }
      if (rest_.starts_with(">")) return NotSupported("the atomic group (?>");
      if (Take("P<") || Take("<") || Take("'")) {
        const size_t end = rest_.find_first_of(">'");
        if (end == rest_.npos) return InvalidArgument("the name of a group has no end");
        rest_.remove_prefix(end + 1);
      } else if (!Take("|") && !Take(":")) {
        TERRANE_ASSIGN_OR_RETURN(const bool for_the_rest, Options(&inner, &head));
        if (for_the_rest) {
          *flags = inner;
          return Both(head);
        }
      }
    }
    TERRANE_ASSIGN_OR_RETURN(Piece piece, Alternatives(inner, depth + 1));
    if (!Take(")")) return InvalidArgument("a ( has no )");
    for (std::string* text : {&piece.text, &piece.cut}) *text = StrCat(head, *text, ")");
    return piece;
  }

  // Parses "i-s)" or "i-s:". Returns true for the first form. RE2 only gets i and U; the translation takes care of the
  // other options.
  absl::StatusOr<bool> Options(Flags* flags, std::string* head) {
    const std::string_view before = rest_;
    if (Take("^")) *flags = {.swap_greed = flags->swap_greed};
    bool on = true;
    while (!rest_.empty() && rest_[0] != ')' && rest_[0] != ':') {
      const char c = TakeByte();
      if (c == '-') {
        on = false;
      } else if (c != 'J' && c != 'n' && !SetFlag(c, on, flags)) {
        return NotSupported("the group (?", before.substr(0, before.size() - rest_.size()));
      }
    }
    if (rest_.empty()) return InvalidArgument("a ( has no )");
    std::string_view off = flags->i ? flags->swap_greed ? "" : "-U" : flags->swap_greed ? "-i" : "-iU";
    *head = StrCat("(?", flags->i ? "i" : "", flags->swap_greed ? "U" : "", off, rest_.substr(0, 1));
    return TakeByte() == ')';
  }

  // Parses what follows a backslash outside brackets.
  absl::StatusOr<Piece> Escape() {
    if (rest_.empty()) return InvalidArgument(R"(it ends with a single \)");
    const char c = rest_[0];
    if (const std::optional<std::string_view> set = SetOf(c)) {
      rest_.remove_prefix(1);
      return Set(StrCat("(?-i:[", *set, "])"));
    }
    switch (c) {
      case 'p':
      case 'P': {
        TERRANE_ASSIGN_OR_RETURN(const std::string property, Property());
        return Set(StrCat("(?-i:[", property, "])"));
      }
      case 'N':
        if (rest_.starts_with("N{U+")) break;
        rest_.remove_prefix(1);
        return Set(R"([^\n])");
      case 'b':
      case 'B':
      case 'A':
        rest_.remove_prefix(1);
        return Both(StrCat("\\", std::string(1, c)));
      case 'z': {
        rest_.remove_prefix(1);
        has_text_end_ = true;
        Piece piece = Both(R"(\z)");
        piece.cut = kNever;
        return piece;
      }
      case 'Z':
        rest_.remove_prefix(1);
        return Dollar();
      default:
        break;
    }
    if (c >= '1' && c <= '9') return NotSupported("the back reference \\", std::string(1, c));
    TERRANE_ASSIGN_OR_RETURN(const uint32_t code, EscapedCharacter());
    Piece piece = Both(CodePoint(code));
    piece.can_be_empty = false;
    piece.can_consume = true;
    piece.newline_first = code == '\n';
    return piece;
  }

  // Parses \p{..} or \pL.
  absl::StatusOr<std::string> Property() {
    const size_t end = rest_.size() > 1 && rest_[1] == '{' ? rest_.find('}') : 1;
    if (end >= rest_.size()) return InvalidArgument("a property \\p has no name");
    std::string property = StrCat("\\", rest_.substr(0, end + 1));
    if (!properties_.contains(property)) {
      RE2::Options options(RE2::Latin1);  // leaves few characters to compile
      options.set_log_errors(false);
      const RE2 alone(property, options);
      if (!alone.ok()) return NotSupported("the character property ", property);
      properties_[property] = RE2::FullMatch("\n", alone);
    }
    ++written_properties_;
    rest_.remove_prefix(end + 1);
    return property;
  }

  // Parses what follows a backslash and stands for one character.
  absl::StatusOr<uint32_t> EscapedCharacter() {
    const std::string_view character = TakeCharacter();
    const char c = character[0];
    if (IsOctal(c)) {
      uint32_t code = static_cast<uint32_t>(c - '0');
      for (int i = 0; i < 2 && !rest_.empty() && IsOctal(rest_[0]); ++i) {
        code = code * 8 + static_cast<uint32_t>(TakeByte() - '0');
      }
      return code;
    }
    switch (c) {
      case 'a':
        return 7;
      case 'e':
        return 27;
      case 'f':
        return 12;
      case 'n':
        return 10;
      case 'r':
        return 13;
      case 't':
        return 9;
      case 'x':
        return Number(16, Take("{") ? std::string_view::npos : 2);
      case 'o':
        if (Take("{")) return Number(8, std::string_view::npos);
        break;
      case 'N':
        if (Take("{U+")) return Number(16, std::string_view::npos);
        break;
      case 'c':
        if (rest_.empty() || rest_[0] < ' ') break;
        return static_cast<uint32_t>((IsLetter(rest_[0]) ? TakeByte() & ~0x20 : TakeByte()) ^ 0x40);
      default:
        if (IsLetter(c) || IsDigit(c)) break;
        return CodeOf(character);
    }
    return NotSupported("the escape \\", character);
  }

  // Reads up to `digits` digits. Without a limit, reads up to the closing brace.
  absl::StatusOr<uint32_t> Number(int base, size_t digits) {
    const bool braces = digits == std::string_view::npos;
    uint32_t code = 0;
    const std::string_view text = rest_.substr(0, braces ? rest_.find('}') : digits);
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), code, base);
    const size_t size = static_cast<size_t>(end - text.data());
    if (braces && (error != std::errc() || size != text.size() || size == rest_.size() || code > 0x10FFFF)) {
      return InvalidArgument("{", text.substr(0, 20), "} is not the number of a character");
    }
    rest_.remove_prefix(size + (braces ? 1 : 0));
    return code;
  }

  static uint32_t CodeOf(std::string_view character) {
    uint32_t code = static_cast<unsigned char>(character[0]);
    if (character.size() > 1) code &= 0x7Fu >> character.size();
    for (char c : character.substr(1)) code = code << 6 | (c & 0x3F);
    return code;
  }

  absl::StatusOr<Piece> Class(const Flags& flags) {
    rest_.remove_prefix(1);
    const bool negated = Take("^");
    std::string characters, sets, properties;
    for (bool first = true;; first = false) {
      if (flags.xx) rest_.remove_prefix(std::min(rest_.find_first_not_of(" \t"), rest_.size()));
      if (rest_.empty()) return InvalidArgument("a [ has no ]");
      if (!first && Take("]")) break;
      if (rest_.starts_with("[:") || rest_.starts_with("[.") || rest_.starts_with("[=")) {
        const size_t end = rest_.find(StrCat(rest_.substr(1, 1), "]"), 2);
        if (end != rest_.npos && end < rest_.find(']')) {
          const std::string_view name = rest_.substr(0, end + 2);
          if (!RE2(StrCat("[", name, "]"), RE2::Quiet).ok()) return NotSupported("the character class ", name);
          sets += name;
          rest_.remove_prefix(name.size());
          continue;
        }
      }
      if (rest_.size() > 1 && rest_[0] == '\\') {
        if (const std::optional<std::string_view> set = SetOf(rest_[1])) {
          sets += *set;
          rest_.remove_prefix(2);
          continue;
        }
        if (rest_[1] == 'p' || rest_[1] == 'P') {
          rest_.remove_prefix(1);
          TERRANE_ASSIGN_OR_RETURN(const std::string property, Property());
          properties += property;
          continue;
        }
      }
      TERRANE_ASSIGN_OR_RETURN(const uint32_t from, ClassCharacter());
      characters += CodePoint(from);
      if (rest_.size() > 1 && rest_[0] == '-' && rest_[1] != ']') {
        rest_.remove_prefix(1);
        TERRANE_ASSIGN_OR_RETURN(const uint32_t to, ClassCharacter());
        if (to < from) return InvalidArgument("a range of characters ends before it begins");
        StrAppend(&characters, "-", CodePoint(to));
      }
    }
    // Option i applies to characters, but not to properties such as "upper case".
    if (!flags.i || properties.empty()) {
      return Set(StrCat(negated ? "[^" : "[", characters, sets, properties, "]"));
    }
    if (negated) return NotSupported("with option i, a property inside of [^..]");
    if (characters.empty() && sets.empty()) return Set(StrCat("(?-i:[", properties, "])"));
    return Set(StrCat("(?:[", characters, sets, "]|(?-i:[", properties, "]))"));
  }

  absl::StatusOr<uint32_t> ClassCharacter() {
    if (!Take("\\")) return CodeOf(TakeCharacter());
    if (rest_.empty()) return InvalidArgument("a [ has no ]");
    if (Take("b")) return 8;
    return EscapedCharacter();
  }

  const std::string pattern_;
  std::string_view rest_;
  const bool newlines_matter_;  // the pattern has a $ or \Z, so Piece::newline_first is needed
  bool has_dollar_ = false;
  bool has_text_end_ = false;  // \z
  // After a $ a newline may be consumed, but need not be. That only matters if there is a \z.
  bool newline_behind_end_ = false;
  bool repeated_ = false;
  int64_t written_properties_ = 0;
  // Whether each contains the newline.
  std::map<std::string, bool> properties_, sets_;
};

}  // namespace

std::string Unquote(std::string_view pattern) {
  std::string out;
  for (bool quoted = false; !pattern.empty();) {
    size_t size = 1;
    if (pattern.starts_with("\\E")) {  // has no meaning outside a quotation
      quoted = false;
      size = 2;
    } else if (quoted) {
      if (static_cast<unsigned char>(pattern[0]) < 0x80 && !IsDigit(pattern[0]) && !IsLetter(pattern[0])) out += '\\';
      out += pattern[0];
    } else if (pattern.starts_with("\\Q")) {
      quoted = true;
      size = 2;
    } else {
      if (pattern[0] == '\\') size = std::min<size_t>(2, pattern.size());
      out += pattern.substr(0, size);
    }
    pattern.remove_prefix(size);
  }
  return out;
}

absl::StatusOr<RegexPattern> TranslateRegex(std::string_view pattern, std::string_view options) {
  return Translator(pattern).Run(options);
}

std::string QuotedRegex(std::string_view pattern) {
  constexpr size_t kLongest = 1000;
  return StrCat("/", Utf8Prefix(pattern, kLongest), pattern.size() > kLongest ? ".../" : "/");
}

}  // namespace terrane::document
