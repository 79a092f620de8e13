// $regexMatch $regexFind $regexFindAll. They read regular expressions as filters do (regex_pattern.h).
#include <re2/re2.h>

#include "document/backtracking_pattern.h"
#include "document/expression/expression_functions.h"
#include "document/expression/expression_text.h"
#include "document/regex_pattern.h"

namespace terrane::document::expression {
namespace {

struct Match {
  size_t begin;
  size_t end;
  bool before_last_newline;                // found in the text without its last newline
  std::vector<std::string_view> groups{};  // of a pattern that backtracks
};

class Regex : public Prepared {
 public:
  static absl::StatusOr<std::shared_ptr<const Regex>> Compile(const Call& call, std::string_view pattern,
                                                              std::string_view options) {
    absl::StatusOr<RegexPattern> translated = TranslateRegex(pattern, options);
    auto regex = std::make_shared<Regex>();
    if (translated.ok()) regex->whole_ = Make(translated->text);
    if (!translated.ok() || !regex->whole_->ok()) return Backtracking(call, pattern, options);
    if (translated->without_last_newline) regex->cut_ = Make(*translated->without_last_newline);
    regex->ignore_match_at_end_ = translated->ignore_match_at_end;
    if (pattern.find('(') == pattern.npos || call.node().op->name == "$regexMatch")
      return std::shared_ptr<const Regex>(std::move(regex));
    // The translation has no groups that capture. So the groups are taken from the pattern as RE2 itself reads it.
    std::string flags;
    for (const char option : options) {
      if (option == 'i' || option == 'm' || option == 's') flags += option;
    }
    regex->groups_ = Make(flags.empty() ? std::string(pattern) : StrCat("(?", flags, ")", pattern));
    if (options.find('x') != options.npos || !regex->groups_->ok()) return Backtracking(call, pattern, options);
    return std::shared_ptr<const Regex>(std::move(regex));
  }

  // The first match that begins at or after `from`.
  absl::StatusOr<std::optional<Match>> Find(std::string_view text, size_t from) const {
    if (backtracking_ != nullptr) {
      const PatternWatch watch;
      std::vector<std::string_view> groups = backtracking_->Find(text, from);
      TERRANE_RETURN_IF_ERROR(watch.status());
      if (groups.empty()) return std::nullopt;
      const auto begin = static_cast<size_t>(groups[0].data() - text.data());
      return Match{begin, begin + groups[0].size(), false, std::move(groups)};
    }
    const bool newline = text.ends_with('\n');
    std::optional<Match> match = FindIn(*whole_, text, from);
    if (match && newline && ignore_match_at_end_ && match->begin == text.size()) match.reset();
    if (!newline || !cut_ || from == text.size()) return match;
    std::optional<Match> earlier = FindIn(*cut_, text.substr(0, text.size() - 1), from);
    if (!earlier || (match && match->begin <= earlier->begin)) return match;
    earlier->before_last_newline = true;
    return earlier;
  }

  // Adds what the groups of the match have captured; null for those that took no part.
  absl::Status AddCaptures(const Call& call, std::string_view text, const Match& match, ContainerWriter* out) const {
    for (size_t i = 1; i < match.groups.size(); ++i)
      match.groups[i].data() == nullptr ? out->Add(ValueView()) : out->AddString(match.groups[i]);
    if (groups_ == nullptr) return absl::OkStatus();
    if (match.before_last_newline) text.remove_suffix(1);
    std::vector<re2::StringPiece> found(static_cast<size_t>(groups_->NumberOfCapturingGroups()) + 1);
    if (!groups_->Match(Piece(text), match.begin, match.end, RE2::ANCHOR_BOTH, found.data(),
                        static_cast<int>(found.size()))) {
      return call.Wrong("cannot tell what the groups of this regular expression capture; write them (?:..)");
    }
    for (size_t i = 1; i < found.size(); ++i) {
      if (found[i].data() == nullptr) {
        out->Add(ValueView());
      } else {
        out->AddString({found[i].data(), found[i].size()});
      }
    }
    return absl::OkStatus();
  }

 private:
  static absl::StatusOr<std::shared_ptr<const Regex>> Backtracking(const Call& call, std::string_view pattern,
                                                                   std::string_view options) {
    auto compiled = BacktrackingPattern::Compile(pattern, options);
    if (!compiled.ok())
      return call.Wrong("cannot use the regular expression /", pattern, "/: ", MessageOf(compiled.status()));
    auto regex = std::make_shared<Regex>();
    regex->backtracking_ = *std::move(compiled);
    return std::shared_ptr<const Regex>(std::move(regex));
  }

  static re2::StringPiece Piece(std::string_view text) { return {text.data(), text.size()}; }

  static std::unique_ptr<const RE2> Make(const std::string& text) {
    RE2::Options options;
    options.set_log_errors(false);
    return std::make_unique<const RE2>(text, options);
  }

  static std::optional<Match> FindIn(const RE2& regex, std::string_view text, size_t from) {
    re2::StringPiece found;
    if (!regex.Match(Piece(text), from, text.size(), RE2::UNANCHORED, &found, 1)) return std::nullopt;
    const size_t begin = static_cast<size_t>(found.data() - text.data());
    return Match{.begin = begin, .end = begin + found.size(), .before_last_newline = false};
  }

  std::shared_ptr<const BacktrackingPattern> backtracking_;  // set: instead of all others
  std::unique_ptr<const RE2> whole_;
  std::unique_ptr<const RE2> cut_;
  std::unique_ptr<const RE2> groups_;  // null: the pattern has no groups
  bool ignore_match_at_end_ = false;
};

using RegexPtr = std::shared_ptr<const Regex>;

// Null: the expression or its options are null.
absl::StatusOr<RegexPtr> CompileOperands(const Call& call, const Operand& pattern, const Operand& options) {
  if (IsNullish(pattern)) return RegexPtr();
  const bool is_regex = pattern->type() == Type::kRegex;
  if (!is_regex && !IsString(pattern)) {
    return call.Wrong("needs a string or a regular expression as regex, not a value of type ", TypeText(pattern));
  }
  if (!IsNullish(options) && !IsString(options)) {
    return call.Wrong("needs a string as options, not a value of type ", TypeText(options));
  }
  const std::string_view text = is_regex ? pattern->RegexPattern() : pattern->AsString();
  std::string_view flags = IsNullish(options) ? "" : options->AsString();
  if (is_regex && !pattern->RegexOptions().empty()) {
    if (!flags.empty()) return call.Wrong("has options twice");
    flags = pattern->RegexOptions();
  }
  if (text.find('\0') != text.npos || flags.find('\0') != flags.npos) return call.Wrong("takes no NUL in its regex");
  return Regex::Compile(call, text, flags);
}

// The regular expression of the call. Null: the result is that for null.
absl::StatusOr<RegexPtr> RegexOf(const Call& call) {
  if (!IsNullish(call[0]) && !IsString(call[0])) {
    return call.Wrong("needs a string as input, not a value of type ", TypeText(call[0]));
  }
  if (call.node().prepared) return std::static_pointer_cast<const Regex>(call.node().prepared);
  return CompileOperands(call, call[1], call[2]);
}

// Finds matches one after the other and counts code points on the way.
class Search {
 public:
  Search(const Call& call, const Regex& regex, std::string_view text) : call_(call), regex_(regex), text_(text) {}

  // The next match as an object; missing after the last one.
  Result Next() {
    // No further search begins at the end of the text.
    if (from_ > 0 && from_ >= text_.size()) return Operand();
    TERRANE_ASSIGN_OR_RETURN(const std::optional<Match> match, regex_.Find(text_, from_));
    if (!match) return Operand();
    points_ += CountCodePoints(text_.substr(counted_, match->begin - counted_));
    counted_ = match->begin;
    // After an empty match, the next one begins a character later.
    from_ = match->end;
    if (match->end == match->begin) {
      from_ = from_ == text_.size() ? from_ + 1 : from_ + ByteOfCodePoint(text_.substr(from_), 1);
    }
    ContainerWriter captures(call_, Type::kArray);
    TERRANE_RETURN_IF_ERROR(regex_.AddCaptures(call_, text_, *match, &captures));
    TERRANE_ASSIGN_OR_RETURN(const Operand list, captures.Finish());
    ContainerWriter out(call_, Type::kDocument);
    out.AddString("match", text_.substr(match->begin, match->end - match->begin));
    TERRANE_ASSIGN_OR_RETURN(const Operand index, call_.IntOrLong(static_cast<int64_t>(points_)));
    out.Add("idx", *index);
    out.Add("captures", *list);
    return out.Finish();
  }

 private:
  const Call& call_;
  const Regex& regex_;
  const std::string_view text_;
  size_t from_ = 0;
  size_t counted_ = 0;
  size_t points_ = 0;
};

}  // namespace

absl::Status PrepareRegex(ExpressionNode* node) {
  const ExpressionNode* options = node->operands[2].get();
  if (!NodeParser::IsConstant(*node->operands[1]) || (options != nullptr && !NodeParser::IsConstant(*options))) {
    return absl::OkStatus();
  }
  Evaluation evaluation(0);
  TERRANE_ASSIGN_OR_RETURN(const Operand pattern, (*node->operands[1])(&evaluation));
  Operand flags;
  if (options != nullptr) {
    TERRANE_ASSIGN_OR_RETURN(flags, (*options)(&evaluation));
  }
  TERRANE_ASSIGN_OR_RETURN(node->prepared, CompileOperands(Call(*node, &evaluation), pattern, flags));
  return absl::OkStatus();
}

Result RegexMatch(const Call& call) {
  TERRANE_ASSIGN_OR_RETURN(const RegexPtr regex, RegexOf(call));
  if (regex == nullptr || IsNullish(call[0])) return Call::Bool(false);
  TERRANE_ASSIGN_OR_RETURN(const std::optional<Match> match, regex->Find(call[0]->AsString(), 0));
  return Call::Bool(match.has_value());
}

Result RegexFind(const Call& call) {
  TERRANE_ASSIGN_OR_RETURN(const RegexPtr regex, RegexOf(call));
  if (regex == nullptr || IsNullish(call[0])) return Call::Null();
  TERRANE_ASSIGN_OR_RETURN(const Operand found, Search(call, *regex, call[0]->AsString()).Next());
  return found ? Result(found) : Call::Null();
}

Result RegexFindAll(const Call& call) {
  TERRANE_ASSIGN_OR_RETURN(const RegexPtr regex, RegexOf(call));
  ContainerWriter out(call, Type::kArray);
  if (regex == nullptr || IsNullish(call[0])) return out.Finish();
  Search search(call, *regex, call[0]->AsString());
  while (out.ok()) {
    const ExpressionMemory::Mark mark = call.evaluation()->memory().mark();
    TERRANE_ASSIGN_OR_RETURN(const Operand found, search.Next());
    if (!found) break;
    out.Add(found);
    call.evaluation()->memory().Free(mark);
  }
  return out.Finish();
}

}  // namespace terrane::document::expression
