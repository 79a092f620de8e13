// The regular expressions of filters.
#include <algorithm>

#include "common/base/mistake.h"
#include "common/base/status.h"
#include "document/filter/filter_node.h"
#include "document/regex_pattern.h"

namespace terrane::document {

std::string SortedRegexOptions(std::string_view options) {
  std::string sorted(options);
  std::ranges::sort(sorted);
  return sorted;
}

absl::StatusOr<std::unique_ptr<FilterNode>> MakeRegexNode(std::string_view path, std::string_view pattern,
                                                          std::string_view options) {
  auto regex = CompiledRegex::Of(pattern, options);
  if (!regex.ok())
    return Annotate(MadeIn("$regex", regex.status()),
                    StrCat("field '", path, "': regular expression ", QuotedRegex(pattern)));
  auto node = std::make_unique<FilterNode>();
  node->kind = FilterNode::Kind::kRegex;
  node->path = std::string(path);
  node->values.push_back(Value::Regex(pattern, SortedRegexOptions(options)));
  node->regex = *std::move(regex);
  return node;
}

bool SameRegex(ValueView a, ValueView b) {
  return a.RegexPattern() == b.RegexPattern() &&
         SortedRegexOptions(a.RegexOptions()) == SortedRegexOptions(b.RegexOptions());
}

bool RegexMatches(const FilterNode& node, ValueView value) {
  if (value.type() == Type::kRegex) return SameRegex(value, node.values[0]);
  if (value.type() != Type::kString && value.type() != Type::kSymbol) return false;
  return node.regex->Matches(value.AsString());
}

}  // namespace terrane::document
