// Internal: translates regular expressions from MongoDB's syntax (PCRE2 with UTF-8) to that of RE2.
//
// What RE2 can express in another way is rewritten. What it cannot do is refused with a name: look-around, back
// references, atomic groups, recursion. Those need backtracking_pattern.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace terrane::document {

struct RegexPattern {
  // The pattern for RE2.
  std::string text;
  // In PCRE, $ and \Z also match before a newline at the end of the text. RE2's $ matches only at the very end. So if
  // the pattern has one of them and the text ends with a newline, the text matches if `text` matches it, or if this
  // pattern matches the text without the newline.
  std::optional<std::string> without_last_newline;
  // With option m, PCRE's ^ does not match after a newline at the end of the text, but RE2's does. If set, a match that
  // begins at the very end of such a text does not count.
  bool ignore_match_at_end = false;
  // About how many instructions RE2 makes of it. Each takes about a microsecond to compile.
  int64_t cost = 0;
  // RE2 would take much time and memory only to find it too large.
  bool is_huge = false;
};

// `options` can contain i, m, s, u and x. An error names what is not supported; the caller adds field and pattern.
absl::StatusOr<RegexPattern> TranslateRegex(std::string_view pattern, std::string_view options);

// The same pattern with single backslashes in the place of \Q..\E.
std::string Unquote(std::string_view pattern);

// "/a+/", for messages. A long pattern is cut.
std::string QuotedRegex(std::string_view pattern);

}  // namespace terrane::document
