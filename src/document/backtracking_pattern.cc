#include "document/backtracking_pattern.h"

#include <dlfcn.h>
#include <re2/re2.h>

#include <array>
#include <string>

#include "common/base/error_kind.h"
#include "common/base/mistake.h"
#include "document/regex_pattern.h"
#include "document/work_meter.h"

#if __has_include(<pcre2.h>)
#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
#endif

namespace terrane::document {

bool PatternWatch::AllowsLongSearch() {
  if (WorkScope::Is(WorkKind::kOnLoop)) Fail(NeedsWorker());
  return newest == nullptr || newest->status_.ok();
}

#if __has_include(<pcre2.h>)
namespace {

// A search may take so many steps from one place of the text and from all together, and some more for each byte.
constexpr int64_t kMostStepsOfPlace = 4'000'000;
constexpr int64_t kMostPatternSteps = 100'000'000;
constexpr int64_t kQuickPatternSteps = 20'000;
constexpr int64_t kPatternStepsOfByte = 8;
constexpr int64_t kBytesOfPatternStep = 16;
constexpr uint32_t kMostPatternKibibytes = 32 << 10;

struct PcreLibrary {
  template <typename Function>
  Function* Find(const char* name) {
    void* const found = handle == nullptr ? nullptr : dlsym(handle, name);
    is_complete = is_complete && found != nullptr;
    return reinterpret_cast<Function*>(found);
  }

  void* handle = dlopen("libpcre2-8.so.0", RTLD_NOW);
  bool is_complete = true;
#define TERRANE_PCRE(name) \
  decltype(pcre2_##name)* name = Find<decltype(pcre2_##name)>("pcre2_" #name "_8")  // NOLINT: it declares `name`
  TERRANE_PCRE(compile);
  TERRANE_PCRE(code_free);
  TERRANE_PCRE(get_error_message);
  TERRANE_PCRE(match);
  TERRANE_PCRE(match_context_create);
  TERRANE_PCRE(match_context_free);
  TERRANE_PCRE(match_data_create_from_pattern);
  TERRANE_PCRE(match_data_free);
  TERRANE_PCRE(get_ovector_count);
  TERRANE_PCRE(get_ovector_pointer);
  TERRANE_PCRE(set_callout);
  TERRANE_PCRE(set_heap_limit);
#undef TERRANE_PCRE
};

const PcreLibrary& Pcre() {
  static const PcreLibrary library;
  return library;
}

PCRE2_SPTR PcreBytes(std::string_view text) {
  return reinterpret_cast<PCRE2_SPTR>(text.data() == nullptr ? "" : text.data());
}

// PCRE2's own limit begins anew at each place of the text, and does not count the bytes that a repetition passes.
struct PatternSteps {
  static int Take(pcre2_callout_block* block, void* data) {
    PatternSteps& steps = *static_cast<PatternSteps*>(data);
    const auto now = static_cast<int64_t>(block->current_position);
    if (std::exchange(steps.place, block->start_match) < block->start_match) steps.before_place = steps.taken;
    steps.taken += 1 + std::abs(now - std::exchange(steps.position, now)) / kBytesOfPatternStep;
    return steps.taken > steps.most || steps.taken - steps.before_place > steps.most_of_place ? PCRE2_ERROR_MATCHLIMIT
                                                                                              : 0;
  }
  int64_t most;
  int64_t most_of_place;
  int64_t position;
  size_t place = 0;
  int64_t taken = 0;
  int64_t before_place = 0;
};

// (?=.*a)(?!.*b) means "has a, but not b". PCRE2 would try every place, and read the rest of the line each time. But if the
// first fails, it fails up to the end of the line, and the second up to the last b. The result skips those places.
std::string SkippingHopelessPlaces(std::string_view pattern) {
  static const RE2 has_other_ways(R"(\||\(\*|\(\?[R0]|\\[gGK])");
  static const RE2 options(R"((\(\?[ims]+\)))");
  static const RE2 condition(R"re(\(\?([=!])\.\*\??((?:\\Q[^\\]+\\E|\\[^QEc]|\[\^?[^\[\]\\^]+\]|[^()\\\[])+)\))re");
  static const RE2 may_repeat(R"(^(?:[*+?{]|\(\?#|\\E|\\Q\\E))");
  re2::StringPiece rest(pattern.data(), pattern.size());
  if (RE2::PartialMatch(rest, has_other_ways)) return std::string(pattern);
  std::string out, sign, wanted;
  RE2::Consume(&rest, options, &out);
  for (re2::StringPiece next = rest; RE2::Consume(&next, condition, &sign, &wanted); rest = next) {
    if (RE2::PartialMatch(wanted, may_repeat) || RE2::PartialMatch(next, may_repeat)) break;
    out += sign == "=" ? StrCat("(?(?=.*?", wanted, ")|.*+(*SKIP)(*F))") : StrCat("(?:.*(?=", wanted, ")(*SKIP)(*F)|)");
  }
  return out.append(rest.data(), rest.size());
}

// A callout before each item makes a long list of words too large for PCRE2. The result has them only where a search can
// choose: after quantifiers and before alternatives. nullopt: the pattern may have recursion, or free text such as comments.
std::optional<std::string> WithFewCallouts(std::string_view pattern) {
  static const RE2 is_intricate(R"(\(\?(?:[#C&R]|P>|[-+]?\d)|\(\*|\\[QEcg]|\(\?[\^a-zA-Z]*x)");
  static const RE2 token(
      R"re((?s)(\||(?:[*+?]|\{\d+,?\d*\})[+?]?)|)re"
      R"re((\\(?:[xogkpP]\{|N\{U)[^}]*\}|\\.|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]])*\]|\(\?<?[|+*]?|.))re");
  re2::StringPiece rest(pattern.data(), pattern.size());
  if (RE2::PartialMatch(rest, is_intricate)) return std::nullopt;
  std::string out = "(?C)";
  for (std::string choice, other; RE2::Consume(&rest, token, &choice, &other);)
    out += choice.empty() ? other : choice + "(?C)";
  return rest.empty() ? std::optional(out) : std::nullopt;
}

class PcrePattern final : public BacktrackingPattern {
 public:
  PcrePattern(pcre2_code* code, std::string_view source)
      : code_(code, Pcre().code_free), source_(QuotedRegex(source)) {}

  std::optional<bool> MatchesQuickly(std::string_view text) const override {
    const int found = Search(text, 0, kQuickPatternSteps).first;
    return found >= PCRE2_ERROR_NOMATCH ? std::optional(found >= 0) : std::nullopt;
  }

  std::vector<std::string_view> Find(std::string_view text, size_t from) const override {
    if (!PatternWatch::AllowsLongSearch()) return {};
    const PcreLibrary& pcre = Pcre();
    const auto [found, data] = Search(text, from, kMostPatternSteps + kPatternStepsOfByte * std::ssize(text));
    const bool is_no_text = found <= PCRE2_ERROR_UTF8_ERR1 && found >= PCRE2_ERROR_UTF8_ERR21;
    if (found < 0 && found != PCRE2_ERROR_NOMATCH && !is_no_text) {
      PatternWatch::Fail(Invalid(ErrorKind::kCostlyPattern, "the regular expression ", source_,
                                 " needs too many steps or too much memory for a text of ", text.size(),
                                 " bytes; begin it with ^, and avoid repetitions within repetitions"));
    }
    std::vector<std::string_view> groups(found < 0 ? 0 : pcre.get_ovector_count(data.get()));
    const PCRE2_SIZE* ends = pcre.get_ovector_pointer(data.get());
    for (size_t i = 0; std::cmp_less(i, found); ++i, ends += 2) {
      if (ends[0] != PCRE2_UNSET) groups[i] = text.substr(ends[0], ends[1] - ends[0]);
    }
    return groups;
  }

 private:
  // Returns what pcre2_match does.
  std::pair<int, std::shared_ptr<pcre2_match_data>> Search(std::string_view text, size_t from,
                                                           int64_t most_steps) const {
    const PcreLibrary& pcre = Pcre();
    const std::shared_ptr<pcre2_match_context> context(pcre.match_context_create(nullptr), pcre.match_context_free);
    const std::shared_ptr<pcre2_match_data> data(pcre.match_data_create_from_pattern(code_.get(), nullptr),
                                                 pcre.match_data_free);
    PatternSteps steps{most_steps, kMostStepsOfPlace + kPatternStepsOfByte * std::ssize(text),
                       static_cast<int64_t>(from)};
    pcre.set_callout(context.get(), PatternSteps::Take, &steps);
    pcre.set_heap_limit(context.get(), kMostPatternKibibytes);
    // A search that continues has checked the text before.
    const uint32_t flags = from > 0 ? PCRE2_NO_UTF_CHECK : 0;
    return {pcre.match(code_.get(), PcreBytes(text), text.size(), from, flags, data.get(), context.get()), data};
  }

  const std::shared_ptr<pcre2_code> code_;
  const std::string source_;
};

}  // namespace

absl::StatusOr<std::shared_ptr<const BacktrackingPattern>> BacktrackingPattern::Compile(std::string_view pattern,
                                                                                        std::string_view options) {
  if (!Pcre().is_complete) return FailedPrecondition("it needs the package libpcre2-8-0");
  constexpr std::array<uint32_t, 5> kFlags = {PCRE2_CASELESS, PCRE2_MULTILINE, PCRE2_DOTALL, PCRE2_UTF, PCRE2_EXTENDED};
  uint32_t flags = PCRE2_UTF | PCRE2_NEVER_BACKSLASH_C;
  for (const char option : options) {
    const size_t known = std::string_view("imsux").find(option);
    if (known == std::string_view::npos)
      return Mistaken({Flaw::kUnknown}, "option '", std::string_view(&option, 1), "' is not supported");
    flags |= kFlags[known];
  }
  int error = 0;
  PCRE2_SIZE offset = 0;
  const auto compile = [&](std::string_view text, uint32_t callouts) {
    pcre2_code* const code = Pcre().compile(PcreBytes(text), text.size(), flags | callouts, &error, &offset, nullptr);
    return code != nullptr ? std::make_shared<const PcrePattern>(code, pattern) : nullptr;
  };
  const bool may_rewrite = (flags & PCRE2_EXTENDED) == 0;
  if (const auto plain = compile(pattern, PCRE2_AUTO_CALLOUT)) {
    const std::string text = may_rewrite ? SkippingHopelessPlaces(pattern) : std::string(pattern);
    const auto skipping = text != pattern ? compile(text, PCRE2_AUTO_CALLOUT) : nullptr;
    return skipping != nullptr ? skipping : plain;
  }
  // Replicas of version 0.1 could not read a validator with such a pattern.
  if (error == PCRE2_ERROR_PATTERN_TOO_LARGE && may_rewrite && !WorkScope::Is(WorkKind::kStored)) {
    const std::optional<std::string> text = WithFewCallouts(pattern);
    if (auto lean = text ? compile(*text, 0) : nullptr) return lean;
  }
  std::array<PCRE2_UCHAR, 256> message{};
  Pcre().get_error_message(error, message.data(), message.size());
  return Mistaken({Flaw::kValue}, reinterpret_cast<const char*>(message.data()), ", at byte ",
                  std::min(offset, pattern.size()));
}
#else
absl::StatusOr<std::shared_ptr<const BacktrackingPattern>> BacktrackingPattern::Compile(std::string_view,
                                                                                        std::string_view) {
  return InvalidArgument("it is wrong, or needs a build of this program with the package libpcre2-dev");
}
#endif

}  // namespace terrane::document
