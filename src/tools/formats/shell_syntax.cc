#include "tools/formats/shell_syntax.h"

#include <algorithm>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "common/base/status.h"
#include "document/extended_json.h"
#include "document/utf8.h"
#include "tools/formats/shell_calls.h"

namespace terrane::formats {
namespace {

void AppendToJsonString(char c, std::string* json) {
  if (static_cast<unsigned char>(c) < ' ') {
    absl::StrAppendFormat(json, "\\u%04x", static_cast<int>(c));
    return;
  }
  if (c == '"' || c == '\\') json->push_back('\\');
  json->push_back(c);
}

// `text` stood between the quotes of a closed string. Escapes that have no sure meaning stay, so that JSON refuses them.
void AppendShellString(std::string_view text, std::string* json) {
  for (size_t at = 0; at < text.size(); ++at) {
    if (text[at] != '\\') {
      AppendToJsonString(text[at], json);
    } else if (const char c = text[++at]; c == 'x') {
      json->append("\\u00");
    } else if (c == 'v' || (c == '0' && (at + 1 == text.size() || !absl::ascii_isdigit(text[at + 1])))) {
      AppendToJsonString(c == 'v' ? '\v' : '\0', json);
    } else if (c == '\'' || c == '`' || c == '$') {
      json->push_back(c);
    } else {
      json->append(text.substr(at - 1, 2));
    }
  }
}

// JavaScript also has +1, .5, 5. and 0x1f. The reader of JSON checks the result.
std::string JsonOfShellNumber(std::string_view word) {
  const std::string_view whole = word;
  const std::string sign = word.starts_with('-') ? "-" : "";
  if (word.starts_with('-') || word.starts_with('+')) word.remove_prefix(1);
  if (word == "Infinity" || word == "NaN") return StrCat(R"({"$numberDouble":")", sign, word, "\"}");
  if (int64_t number = 0; word.starts_with("0x") && absl::SimpleHexAtoi(ToAbsl(word), &number))
    return StrCat(sign, number);
  if (word.empty() || word == "." || word.starts_with('-')) return std::string(whole);
  return StrCat(sign, word.starts_with('.') ? "0" : "", word, word.ends_with('.') ? "0" : "");
}

// A column of the translated text would mislead.
std::string_view WithoutPlace(const absl::Status& of_json) {
  const std::string_view message = MessageOf(of_json);
  const size_t colon = message.find(": ");
  return colon != std::string_view::npos && message.find("column ") < colon ? message.substr(colon + 2) : message;
}

class ShellTranslator {
 public:
  // `checks`: reads each single value as JSON, which takes time but finds the place of a fault.
  ShellTranslator(std::string_view text, const DocumentPlace& place, bool checks)
      : text_(text), rest_(text), place_(place), checks_(checks) {}

  absl::StatusOr<std::string> ToJson() {
    if (Peek() != '{') return Wrong("expected a document, which begins with {");
    TERRANE_ASSIGN_OR_RETURN(std::string json, TakeValue(0));
    Peek();
    if (!rest_.empty()) return Wrong("expected the end of the document");
    return json;
  }

 private:
  // Only to limit the stack. Documents have a lower limit.
  static constexpr int kDeepest = 200;

  absl::Status Wrong(std::string_view what) const {
    const std::string_view before = text_.substr(0, text_.size() - rest_.size());
    const int64_t lines = std::ranges::count(before, '\n');
    const int64_t characters =
        std::ranges::count_if(before.substr(before.rfind('\n') + 1), [](char c) { return (c & 0xc0) != 0x80; });
    return InvalidArgument("line ", place_.line + lines, " column ", characters + (lines == 0 ? place_.column : 1),
                           ": ", what);
  }

  std::string_view TakeBytes(size_t bytes) {
    const std::string_view taken = rest_.substr(0, bytes);
    rest_.remove_prefix(bytes);
    return taken;
  }
  // Skips blanks and comments. NUL at the end.
  char Peek() {
    while (true) {
      rest_ = FromAbsl(absl::StripLeadingAsciiWhitespace(ToAbsl(rest_)));
      const ShellLiteral comment =
          rest_.starts_with("//") || rest_.starts_with("/*") ? ShellLiteralAt(rest_) : ShellLiteral();
      if (!comment.closed) return rest_.empty() ? '\0' : rest_.front();
      TakeBytes(comment.bytes);
    }
  }
  bool Take(char c) { return Peek() == c && !TakeBytes(1).empty(); }
  bool AtString() { return std::string_view("\"'`").find(Peek()) != std::string_view::npos; }

  // A name or a number; empty if there is none.
  std::string_view TakeWord() {
    Peek();
    const auto belongs = [](unsigned char c) {
      return absl::ascii_isalnum(c) || c >= 0x80 || c == '_' || c == '$' || c == '.' || c == '+' || c == '-';
    };
    return TakeBytes(static_cast<size_t>(std::ranges::find_if_not(rest_, belongs) - rest_.begin()));
  }

  // Without its first and last character.
  absl::StatusOr<std::string_view> TakeLiteral() {
    const ShellLiteral literal = ShellLiteralAt(rest_);
    if (!literal.closed) return Wrong(StrCat("this ", rest_.substr(0, 1), " is not closed"));
    if (rest_.starts_with('`') && rest_.substr(0, literal.bytes).find("${") != std::string_view::npos)
      return Wrong("expressions in a text are not run");
    return TakeBytes(literal.bytes).substr(1, literal.bytes - 2);
  }

  // mongosh prints a text of several lines as a sum.
  absl::StatusOr<std::string> TakeString() {
    std::string json = "\"";
    do {
      if (!AtString()) return Wrong("expected a text after +");
      TERRANE_ASSIGN_OR_RETURN(const std::string_view part, TakeLiteral());
      AppendShellString(part, &json);
    } while (Take('+'));
    return json + "\"";
  }

  absl::StatusOr<std::string> TakePattern() {
    TERRANE_ASSIGN_OR_RETURN(const std::string_view pattern, TakeLiteral());
    std::string json = "\"";
    for (const char c : pattern) AppendToJsonString(c, &json);
    const std::string_view options = TakeBytes(std::min(rest_.find_first_not_of("gilmsux"), rest_.size()));
    return *JsonOfShellCall("RegExp", {json + "\"", StrCat("\"", options, "\"")});
  }

  absl::StatusOr<std::string> TakeField(int depth) {
    std::string name;
    if (AtString()) {
      TERRANE_ASSIGN_OR_RETURN(name, TakeString());
    } else if (const std::string_view word = TakeWord(); !word.empty()) {
      name = StrCat("\"", word, "\"");
    } else {
      return Wrong("expected the name of a field");
    }
    if (!Take(':')) return Wrong("expected : after the name");
    TERRANE_ASSIGN_OR_RETURN(const std::string value, TakeValue(depth));
    return StrCat(name, ":", value);
  }

  // Fields, elements or arguments, after their opening bracket.
  absl::StatusOr<std::vector<std::string>> TakeList(char end, int depth) {
    if (depth > kDeepest) return Wrong("the document is nested too deeply");
    std::vector<std::string> items;
    while (!Take(end)) {
      TERRANE_ASSIGN_OR_RETURN(items.emplace_back(), (end == '}' ? TakeField(depth + 1) : TakeValue(depth + 1)));
      if (!Take(',') && Peek() != end) return Wrong(StrCat("expected a comma or ", std::string(1, end)));
    }
    return items;
  }

  absl::StatusOr<std::string> TakeSingleValue(int depth) {
    if (AtString()) return TakeString();
    if (Peek() == '/') return TakePattern();
    const std::string_view begin = rest_;
    std::string_view word = TakeWord();
    if (word == "new") word = TakeWord();
    if (word.empty()) return Wrong("expected a value");
    if (word == "true" || word == "false" || word == "null") return std::string(word);
    if (word == "undefined") return R"({"$undefined":true})";
    if (word.find_first_of("0123456789+-.") == 0 || word == "Infinity" || word == "NaN") return JsonOfShellNumber(word);
    std::vector<std::string> arguments;
    const bool is_call = Take('(');
    if (is_call) {
      TERRANE_ASSIGN_OR_RETURN(arguments, TakeList(')', depth));
    }
    if (std::optional<std::string> json = JsonOfShellCall(word, arguments)) return *std::move(json);
    return WrongValue(begin, is_call ? "the function is unknown, or needs other arguments" : "a text needs quotes");
  }

  absl::Status WrongValue(std::string_view begin, std::string_view why) {
    constexpr size_t kLongestQuote = 60;
    const size_t bytes = std::min({begin.size() - rest_.size(), begin.find_first_of("\r\n"), kLongestQuote});
    rest_ = begin;
    return Wrong(StrCat("cannot read ", document::Utf8Prefix(begin, bytes), ": ", why));
  }

  absl::StatusOr<std::string> TakeValue(int depth) {
    for (const std::string_view brackets : {"{}", "[]"}) {
      if (!Take(brackets[0])) continue;
      TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> items, TakeList(brackets[1], depth));
      return brackets[0] + absl::StrJoin(items, ",") + brackets[1];
    }
    const std::string_view begin = rest_;
    TERRANE_ASSIGN_OR_RETURN(std::string json, TakeSingleValue(depth));
    const absl::Status status = checks_ ? document::ValueFromJson(json).status() : absl::OkStatus();
    if (status.ok()) return json;
    return WrongValue(begin, WithoutPlace(status));
  }

  const std::string_view text_;
  std::string_view rest_;
  const DocumentPlace place_;
  const bool checks_;
};

}  // namespace

ShellLiteral ShellLiteralAt(std::string_view text) {
  if (text.starts_with("//")) return {std::min(text.find('\n'), text.size()), true};
  if (text.starts_with("/*")) {
    const size_t end = text.find("*/", 2);
    return end == std::string_view::npos ? ShellLiteral{text.size(), false} : ShellLiteral{end + 2, true};
  }
  bool escaped = false;
  bool in_class = false;  // of a regular expression, such as [a/]
  size_t at = 1;
  for (; at < text.size() && text[at] != '\n'; ++at) {
    const char c = text[at];
    if (!escaped && !in_class && c == text[0]) return {at + 1, true};
    if (!escaped && text[0] == '/' && (c == '[' || c == ']')) in_class = c == '[';
    escaped = !escaped && c == '\\';
  }
  return {at, false};
}

absl::StatusOr<std::string> DocumentFromShell(std::string_view text, const DocumentPlace& place) {
  TERRANE_ASSIGN_OR_RETURN(const std::string json, ShellTranslator(text, place, /*checks=*/false).ToJson());
  absl::StatusOr<std::string> bson = document::DocumentFromJson(json);
  if (bson.ok()) return bson;
  TERRANE_RETURN_IF_ERROR(ShellTranslator(text, place, /*checks=*/true).ToJson().status());
  return InvalidArgument(place.ToString(), ": ", WithoutPlace(bson.status()));
}

}  // namespace terrane::formats
