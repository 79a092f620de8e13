// Internal: a regular expression of a filter or an expression, and the choice of the library that runs it.
//
// RE2 searches in linear time, but compiles slowly what it must unroll: \p{L}{1,255} takes half a second. PCRE2 compiles
// that at once. So such a pattern is deferred: PCRE2 gets a few steps for each text, and RE2 compiles only when those do not
// suffice, and never on a loop. Patterns that RE2 cannot run always backtrack (backtracking_pattern.h).
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "document/backtracking_pattern.h"
#include "document/regex_pattern.h"

namespace re2 {
class RE2;
}

namespace terrane::document {

// Thread-safe. A search that gives up finds nothing, and tells the PatternWatch.
class CompiledRegex {
 public:
  // The process remembers recent patterns. An error says what is wrong; the caller adds field and pattern.
  static absl::StatusOr<std::shared_ptr<const CompiledRegex>> Of(std::string_view pattern, std::string_view options);
  CompiledRegex(std::string_view pattern, std::string_view options) : pattern_(pattern), options_(options) {}

  bool may_give_up() const { return backtracking_ != nullptr; }

  // As in MongoDB, nothing matches a text that is not UTF-8.
  bool Matches(std::string_view text) const;
  // As BacktrackingPattern::Find. REQUIRES: `from` is 0, or a search from 0 has found a match.
  std::vector<std::string_view> Find(std::string_view text, size_t from) const;
  // Fails if Find cannot tell what the groups capture.
  absl::Status CheckGroups() const;

 private:
  // The two forms of a RegexPattern.
  template <typename Program>
  struct Forms {
    std::shared_ptr<const Program> whole;  // null: the library has refused it
    std::shared_ptr<const Program> cut;
  };
  // The translation has no groups that capture, so they come from the pattern itself. Both null: it has none.
  struct Groups {
    std::shared_ptr<const re2::RE2> linear;
    absl::StatusOr<std::shared_ptr<const BacktrackingPattern>> backtracking = nullptr;
  };

  absl::Status Compile();
  // These compile at their first call.
  const Forms<re2::RE2>& linear() const;
  const Groups& groups() const;
  bool UsesLinear() const;
  bool EitherLibraryMatches(std::string_view text) const;
  std::optional<bool> MatchesQuickly(std::string_view text) const;

  const std::string pattern_;
  const std::string options_;
  std::optional<RegexPattern> translated_;
  std::shared_ptr<const BacktrackingPattern> backtracking_;
  Forms<BacktrackingPattern> quick_;  // of a deferred pattern
  mutable std::once_flag has_linear_, has_groups_;
  mutable Forms<re2::RE2> linear_;
  mutable std::atomic<bool> linear_is_ready_ = false;
  mutable Groups groups_;
};

}  // namespace terrane::document
