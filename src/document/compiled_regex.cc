#include "document/compiled_regex.h"

#include <re2/re2.h>

#include <algorithm>
#include <list>

#include "common/base/mutex.h"
#include "common/base/status.h"
#include "common/base/utf8.h"
#include "document/work_meter.h"

namespace terrane::document {
namespace {

constexpr size_t kMaxPatternBytes = 256 << 10;
// In the unit of RegexPattern::cost.
constexpr int64_t kMostCostAtOnce = 8000;
constexpr int64_t kTrivialCost = 200;

// They are few, because RE2 may keep some MiB of states for each.
class RecentPatterns {
 public:
  std::shared_ptr<const CompiledRegex> Find(const std::string& key) {
    const MutexLock lock(mutex_);
    const auto found = std::find_if(list_.begin(), list_.end(), [&](const auto& one) { return one.first == key; });
    if (found == list_.end()) return nullptr;
    list_.splice(list_.begin(), list_, found);
    return found->second;
  }

  void Add(std::string key, std::shared_ptr<const CompiledRegex> regex) {
    constexpr size_t kMost = 16;
    std::shared_ptr<const CompiledRegex> oldest;  // freed without the lock
    const MutexLock lock(mutex_);
    list_.emplace_front(std::move(key), std::move(regex));
    if (list_.size() <= kMost) return;
    oldest = std::move(list_.back().second);
    list_.pop_back();
  }

 private:
  Mutex mutex_;
  std::list<std::pair<std::string, std::shared_ptr<const CompiledRegex>>> list_ ABSL_GUARDED_BY(mutex_);
};

// Null: RE2 refuses it.
std::shared_ptr<const RE2> CompileLinear(const std::string& text) {
  auto regex = std::make_shared<const RE2>(text, RE2::Quiet);
  return regex->ok() ? regex : nullptr;
}

std::optional<std::string_view> FindLinear(const RE2& regex, std::string_view text, size_t from) {
  re2::StringPiece found;
  if (!regex.Match({text.data(), text.size()}, from, text.size(), RE2::UNANCHORED, &found, 1)) return std::nullopt;
  return std::string_view(found.data(), found.size());
}

// The libraries differ about scripts, unassigned characters, POSIX classes, \B within a character, counts with a leading
// zero, and ^ at the end of the text.
bool MeansTheSameInPcre(const RegexPattern& pattern) {
  static const RE2 differs(R"(\\[pP](?:C|\{\^?(?:C\}|Yi|\w{3}))|\[:|\\B|(?:[)\]]\{|,)0\d)");
  return !pattern.ignore_match_at_end && !RE2::PartialMatch(pattern.text, differs);
}

}  // namespace

absl::StatusOr<std::shared_ptr<const CompiledRegex>> CompiledRegex::Of(std::string_view pattern,
                                                                       std::string_view options) {
  WorkMeter::Check();
  const bool is_stored = WorkScope::Is(WorkKind::kStored);
  if (!is_stored && pattern.size() > kMaxPatternBytes)
    return InvalidArgument("it has ", pattern.size(), " bytes, the limit is ", kMaxPatternBytes);
  if (!IsUtf8(pattern)) return InvalidArgument("it is not UTF-8");
  static auto& recent = *new RecentPatterns;
  std::string key = StrCat(is_stored ? "s" : "r", options.size(), "/", options, pattern);
  if (std::shared_ptr<const CompiledRegex> known = recent.Find(key)) return known;
  auto regex = std::make_shared<CompiledRegex>(pattern, options);
  TERRANE_RETURN_IF_ERROR(regex->Compile());
  // Threads that share a pattern also share RE2's lock. What was deferred only for this request is of no use to others.
  const int64_t least_cost = regex->may_give_up() ? kMostCostAtOnce : kTrivialCost;
  if (regex->translated_ && regex->translated_->cost > least_cost) recent.Add(std::move(key), regex);
  return regex;
}

absl::Status CompiledRegex::Compile() {
  absl::StatusOr<RegexPattern> translated = TranslateRegex(pattern_, options_);
  if (translated.ok() && (!translated->is_huge || WorkScope::Is(WorkKind::kStored)))
    translated_ = *std::move(translated);
  // A request may have thousands of patterns.
  const bool defers = translated_ && translated_->cost > (WorkMeter::IsLong() ? kTrivialCost : kMostCostAtOnce);
  if (translated_ && !defers && linear().whole != nullptr) return absl::OkStatus();
  const auto backtracking = BacktrackingPattern::Compile(pattern_, options_);
  if (!backtracking.ok()) return defers && linear().whole != nullptr ? absl::OkStatus() : backtracking.status();
  backtracking_ = *backtracking;
  if (!defers) translated_.reset();
  if (!defers || !MeansTheSameInPcre(*translated_)) return absl::OkStatus();
  const std::optional<std::string>& cut = translated_->without_last_newline;
  if (cut) quick_.cut = BacktrackingPattern::Compile(*cut, "").value_or(nullptr);
  if (!cut || quick_.cut) quick_.whole = BacktrackingPattern::Compile(translated_->text, "").value_or(nullptr);
  return absl::OkStatus();
}

const CompiledRegex::Forms<RE2>& CompiledRegex::linear() const {
  std::call_once(has_linear_, [this] {
    const std::optional<std::string>& cut = translated_->without_last_newline;
    linear_.whole = CompileLinear(translated_->text);
    if (linear_.whole != nullptr && cut) linear_.cut = *cut == translated_->text ? linear_.whole : CompileLinear(*cut);
    linear_is_ready_ = linear_.whole != nullptr;
  });
  return linear_;
}

const CompiledRegex::Groups& CompiledRegex::groups() const {
  std::call_once(has_groups_, [this] {
    if (pattern_.find('(') == pattern_.npos) return;
    std::string flags = options_;
    std::erase(flags, 'u');
    if (flags.find('x') == flags.npos)
      groups_.linear = CompileLinear(flags.empty() ? pattern_ : StrCat("(?", flags, ")", pattern_));
    if (groups_.linear == nullptr) groups_.backtracking = BacktrackingPattern::Compile(pattern_, options_);
  });
  return groups_;
}

absl::Status CompiledRegex::CheckGroups() const {
  return backtracking_ != nullptr ? absl::OkStatus() : groups().backtracking.status();
}

bool CompiledRegex::UsesLinear() const {
  return linear_is_ready_ || (translated_ && PatternWatch::AllowsLongSearch() && linear().whole != nullptr);
}

std::optional<bool> CompiledRegex::MatchesQuickly(std::string_view text) const {
  if (linear_is_ready_) return std::nullopt;
  // With option i, RE2's [\w] also has the long s and the Kelvin sign.
  if (quick_.whole == nullptr || text.find("\u017f") != text.npos || text.find("\u212a") != text.npos)
    return std::nullopt;
  const std::optional<bool> matches = quick_.whole->MatchesQuickly(text);
  if (matches.value_or(true) || quick_.cut == nullptr || !text.ends_with('\n')) return matches;
  return quick_.cut->MatchesQuickly(text.substr(0, text.size() - 1));
}

// PCRE2 refuses a text that is not UTF-8, while RE2 searches its valid parts. The answer must not depend on which one runs.
bool CompiledRegex::Matches(std::string_view text) const {
  return EitherLibraryMatches(text) && IsUtf8(text);
}

bool CompiledRegex::EitherLibraryMatches(std::string_view text) const {
  WorkMeter::Check();
  if (const std::optional<bool> matches = MatchesQuickly(text)) return *matches;
  if (!UsesLinear()) return !backtracking_->Find(text, 0).empty();
  const bool has_newline = text.ends_with('\n');
  if (has_newline && translated_->ignore_match_at_end) {
    const std::optional<std::string_view> match = FindLinear(*linear_.whole, text, 0);
    if (match && match->data() != text.data() + text.size()) return true;
  } else if (RE2::PartialMatch({text.data(), text.size()}, *linear_.whole)) {
    return true;
  }
  return has_newline && linear_.cut != nullptr && RE2::PartialMatch({text.data(), text.size() - 1}, *linear_.cut);
}

std::vector<std::string_view> CompiledRegex::Find(std::string_view text, size_t from) const {
  if (from == 0 && !IsUtf8(text)) return {};
  if (!UsesLinear()) return backtracking_->Find(text, from);
  if (const auto instead = groups().backtracking.value_or(nullptr)) return instead->Find(text, from);
  std::optional<std::string_view> match = FindLinear(*linear_.whole, text, from);
  if (text.ends_with('\n')) {
    if (match && translated_->ignore_match_at_end && match->data() == text.data() + text.size()) match.reset();
    const std::string_view cut = text.substr(0, text.size() - 1);
    const auto earlier = linear_.cut && from < text.size() ? FindLinear(*linear_.cut, cut, from) : std::nullopt;
    if (earlier && (!match || earlier->data() < match->data())) {
      match = earlier;
      text = cut;
    }
  }
  if (!match) return {};
  std::vector<std::string_view> all = {*match};
  if (groups_.linear == nullptr) return all;
  std::vector<re2::StringPiece> found(static_cast<size_t>(groups_.linear->NumberOfCapturingGroups()) + 1);
  const auto begin = static_cast<size_t>(match->data() - text.data());
  if (!groups_.linear->Match({text.data(), text.size()}, begin, begin + match->size(), RE2::ANCHOR_BOTH, found.data(),
                             static_cast<int>(found.size()))) {
    PatternWatch::Fail(
        InvalidArgument("cannot tell what the groups of this regular expression capture; write them (?:..)"));
    return {};
  }
  for (size_t i = 1; i < found.size(); ++i) all.emplace_back(found[i].data(), found[i].size());
  return all;
}

}  // namespace terrane::document
