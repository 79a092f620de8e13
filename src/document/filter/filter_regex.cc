// Evaluates the regular expressions of filters with RE2.
#include <re2/re2.h>

#include <algorithm>

#include "common/status.h"
#include "document/filter/filter_node.h"
#include "document/regex_pattern.h"

namespace terrane::document {
namespace {

std::shared_ptr<const RE2> Compile(const std::string& text) {
  RE2::Options options;
  options.set_log_errors(false);
  return std::make_shared<const RE2>(text, options);
}

bool Finds(const RE2& regex, std::string_view text, bool ignore_match_at_end) {
  const re2::StringPiece piece(text.data(), text.size());
  if (!ignore_match_at_end) return RE2::PartialMatch(piece, regex);
  re2::StringPiece found;
  return regex.Match(piece, 0, text.size(), RE2::UNANCHORED, &found, 1) && found.data() != text.data() + text.size();
}

}  // namespace

std::string SortedRegexOptions(std::string_view options) {
  std::string sorted(options);
  std::ranges::sort(sorted);
  return sorted;
}

absl::StatusOr<std::unique_ptr<FilterNode>> MakeRegexNode(std::string_view path, std::string_view pattern,
                                                          std::string_view options) {
  const auto where = [&] { return StrCat("field '", path, "': regular expression /", pattern, "/"); };
  absl::StatusOr<RegexPattern> translated = TranslateRegex(pattern, options);

  auto node = std::make_unique<FilterNode>();
  node->kind = FilterNode::Kind::kRegex;
  node->path = std::string(path);
  node->values.push_back(Value::Regex(pattern, SortedRegexOptions(options)));
  if (translated.ok()) node->regex = Compile(translated->text);
  if (!translated.ok() || !node->regex->ok()) {
    auto compiled = BacktrackingPattern::Compile(pattern, options);
    if (!compiled.ok()) return Annotate(compiled.status(), where());
    node->backtracking = *std::move(compiled);
    return node;
  }
  if (translated->without_last_newline) node->regex_without_newline = Compile(*translated->without_last_newline);
  node->ignore_match_at_end = translated->ignore_match_at_end;
  return node;
}

bool SameRegex(ValueView a, ValueView b) {
  return a.RegexPattern() == b.RegexPattern() &&
         SortedRegexOptions(a.RegexOptions()) == SortedRegexOptions(b.RegexOptions());
}

bool RegexMatches(const FilterNode& node, ValueView value) {
  if (value.type() == Type::kRegex) return SameRegex(value, node.values[0]);
  if (value.type() != Type::kString && value.type() != Type::kSymbol) return false;
  const std::string_view text = value.AsString();
  if (node.backtracking) return !node.backtracking->Find(text, 0).empty();
  if (!text.ends_with('\n')) return Finds(*node.regex, text, false);
  return Finds(*node.regex, text, node.ignore_match_at_end) ||
         (node.regex_without_newline && Finds(*node.regex_without_newline, text.substr(0, text.size() - 1), false));
}

}  // namespace terrane::document
