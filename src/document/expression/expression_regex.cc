// $regexMatch $regexFind $regexFindAll. They read regular expressions as filters do (compiled_regex.h).
#include "common/base/error_kind.h"
#include "document/compiled_regex.h"
#include "document/expression/expression_functions.h"
#include "document/expression/expression_text.h"
#include "document/regex_pattern.h"

namespace terrane::document::expression {
namespace {

using RegexPtr = std::shared_ptr<const CompiledRegex>;

struct PreparedRegex : Prepared {
  explicit PreparedRegex(RegexPtr compiled) : regex(std::move(compiled)) {}
  RegexPtr regex;
  // For Evaluation::last_regex: what it was compiled from.
  const Operator* op = nullptr;
  Value pattern;
  Value options;
};

bool HasBytesOf(ValueView known, const Operand& operand) {
  const ValueView value = operand.value_or(ValueView());
  return known.type() == value.type() && known.bytes() == value.bytes();
}

// Null: the expression or its options are null.
absl::StatusOr<RegexPtr> CompileOperands(const Call& call, const Operand& pattern, const Operand& options) {
  if (IsNullish(pattern)) return RegexPtr();
  const bool is_regex = pattern->type() == Type::kRegex;
  if (!is_regex && !IsString(pattern)) {
    return call.Needs("a string or a regular expression as regex", pattern);
  }
  if (!IsNullish(options) && !IsString(options)) {
    return call.Needs("a string as options", options);
  }
  const std::string_view text = is_regex ? pattern->RegexPattern() : pattern->AsString();
  std::string_view flags = IsNullish(options) ? "" : options->AsString();
  if (is_regex && !pattern->RegexOptions().empty()) {
    if (!flags.empty()) return call.Flawed(Flaw::kConflict, {}, "has options twice");
    flags = pattern->RegexOptions();
  }
  if (text.find('\0') != text.npos || flags.find('\0') != flags.npos) return call.Wrong("takes no NUL in its regex");
  absl::StatusOr<RegexPtr> regex = CompiledRegex::Of(text, flags);
  const absl::Status status =
      regex.ok() && call.node().op->name != "$regexMatch" ? (*regex)->CheckGroups() : regex.status();
  if (!status.ok())
    return call.Flawed(Flaw::kValue, pattern, "cannot use the regular expression ", QuotedRegex(text), ": ",
                       MessageOf(status));
  return regex;
}

// The regular expression of the call. Null: the result is that for null.
absl::StatusOr<const CompiledRegex*> RegexOf(const Call& call) {
  if (!IsNullish(call[0]) && !IsString(call[0])) {
    return call.Needs("a string as input", call[0]);
  }
  if (call.node().prepared) return static_cast<const PreparedRegex&>(*call.node().prepared).regex.get();
  const auto* last = static_cast<const PreparedRegex*>(call.evaluation()->last_regex().get());
  if (last != nullptr && last->op == call.node().op && HasBytesOf(last->pattern, call[1]) &&
      HasBytesOf(last->options, call[2])) {
    return last->regex.get();
  }
  TERRANE_ASSIGN_OR_RETURN(RegexPtr regex, CompileOperands(call, call[1], call[2]));
  if (regex == nullptr) return nullptr;
  const auto next = std::make_shared<PreparedRegex>(std::move(regex));
  next->op = call.node().op;
  next->pattern = Value(*call[1]);
  next->options = Value(call[2].value_or(ValueView()));
  call.evaluation()->last_regex() = next;
  return next->regex.get();
}

// Finds matches one after the other and counts code points on the way.
class Search {
 public:
  Search(const Call& call, const CompiledRegex& regex, std::string_view text)
      : call_(call), regex_(regex), text_(text) {}

  // The next match as an object; missing after the last one.
  Result Next() {
    // No further search begins at the end of the text.
    if (from_ > 0 && from_ >= text_.size()) return Operand();
    const PatternWatch watch;
    const std::vector<std::string_view> groups = regex_.Find(text_, from_);
    if (const absl::Status& status = watch.status(); !status.ok())
      return ErrorKindOf(status) == ErrorKind::kNone ? call_.Wrong(MessageOf(status)) : status;
    if (groups.empty()) return Operand();
    const auto begin = static_cast<size_t>(groups[0].data() - text_.data());
    points_ += CountCodePoints(text_.substr(counted_, begin - counted_));
    counted_ = begin;
    // After an empty match, the next one begins a character later.
    from_ = begin + groups[0].size();
    if (groups[0].empty()) {
      from_ = from_ == text_.size() ? from_ + 1 : from_ + ByteOfCodePoint(text_.substr(from_), 1);
    }
    ContainerWriter captures(call_, Type::kArray);
    for (size_t i = 1; i < groups.size(); ++i)
      groups[i].data() == nullptr ? captures.Add(ValueView()) : captures.AddString(groups[i]);
    TERRANE_ASSIGN_OR_RETURN(const Operand list, captures.Finish());
    ContainerWriter out(call_, Type::kDocument);
    out.AddString("match", groups[0]);
    TERRANE_ASSIGN_OR_RETURN(const Operand index, call_.IntOrLong(static_cast<int64_t>(points_)));
    out.Add("idx", *index);
    out.Add("captures", *list);
    return out.Finish();
  }

 private:
  const Call& call_;
  const CompiledRegex& regex_;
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
  const Operand operands[] = {std::nullopt, pattern, flags};
  const Call call(*node, &evaluation, operands);
  TERRANE_ASSIGN_OR_RETURN(RegexPtr regex, CompileOperands(call, call[1], call[2]));
  node->prepared = std::make_shared<PreparedRegex>(std::move(regex));
  return absl::OkStatus();
}

Result RegexMatch(const Call& call) {
  TERRANE_ASSIGN_OR_RETURN(const CompiledRegex* regex, RegexOf(call));
  if (regex == nullptr || IsNullish(call[0])) return Call::Bool(false);
  const PatternWatch watch;
  const bool matches = regex->Matches(call[0]->AsString());
  TERRANE_RETURN_IF_ERROR(watch.status());
  return Call::Bool(matches);
}

Result RegexFind(const Call& call) {
  TERRANE_ASSIGN_OR_RETURN(const CompiledRegex* regex, RegexOf(call));
  if (regex == nullptr || IsNullish(call[0])) return Call::Null();
  TERRANE_ASSIGN_OR_RETURN(const Operand found, Search(call, *regex, call[0]->AsString()).Next());
  return found ? Result(found) : Call::Null();
}

Result RegexFindAll(const Call& call) {
  TERRANE_ASSIGN_OR_RETURN(const CompiledRegex* regex, RegexOf(call));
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
