#include "document/backtracking_pattern.h"

#include <dlfcn.h>
#include <re2/re2.h>

#include <array>
#include <string>

#include "common/error_kind.h"

#if __has_include(<pcre2.h>)
#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
#endif

namespace terrane::document {

#if __has_include(<pcre2.h>)
namespace {

// A search may take so many steps, and some more for each byte of the text.
constexpr int64_t kMostPatternSteps = 4'000'000;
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
    steps.left -= 1 + std::abs(now - std::exchange(steps.position, now)) / kBytesOfPatternStep;
    return steps.left < 0 ? PCRE2_ERROR_MATCHLIMIT : 0;
  }
  int64_t left;
  int64_t position;
};

// (?=.*a)(?=.*b) means "has all these". If it matches somewhere in a line, it also matches at the line's beginning. PCRE2 would
// try every place, and read the rest of the line each time.
std::string OnlyAtLineBeginnings(std::string_view pattern) {
  static const RE2 has_all(R"re((?:\(\?=\.\*(?:[^()|*+{][^()|]*)\))+(?:\.[*+]\$?)?)re");
  const bool is_such = RE2::FullMatch(re2::StringPiece(pattern.data(), pattern.size()), has_all);
  return StrCat(is_such ? R"((?:\G|(?<=\n)))" : "", pattern);
}

class PcrePattern final : public BacktrackingPattern {
 public:
  PcrePattern(pcre2_code* code, std::string_view source) : code_(code, Pcre().code_free), source_(source) {}

  std::vector<std::string_view> Find(std::string_view text, size_t from) const override {
    if (NoBacktracking::Holds()) PatternWatch::Fail(NeedsWorker());
    if (PatternWatch::HasFailed()) return {};
    const PcreLibrary& pcre = Pcre();
    const std::shared_ptr<pcre2_match_context> context(pcre.match_context_create(nullptr), pcre.match_context_free);
    const std::shared_ptr<pcre2_match_data> data(pcre.match_data_create_from_pattern(code_.get(), nullptr),
                                                 pcre.match_data_free);
    PatternSteps steps{kMostPatternSteps + kPatternStepsOfByte * std::ssize(text), static_cast<int64_t>(from)};
    pcre.set_callout(context.get(), PatternSteps::Take, &steps);
    pcre.set_heap_limit(context.get(), kMostPatternKibibytes);
    // A search that continues has checked the text before.
    const int found = pcre.match(code_.get(), PcreBytes(text), text.size(), from, from > 0 ? PCRE2_NO_UTF_CHECK : 0,
                                 data.get(), context.get());
    const bool is_no_text = found <= PCRE2_ERROR_UTF8_ERR1 && found >= PCRE2_ERROR_UTF8_ERR21;
    if (found < 0 && found != PCRE2_ERROR_NOMATCH && !is_no_text) {
      PatternWatch::Fail(Invalid(ErrorKind::kCostlyPattern, "the regular expression /", source_,
                                 "/ needs too many steps or too much memory for a text of ", text.size(),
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
  const std::shared_ptr<pcre2_code> code_;
  const std::string source_;
};

}  // namespace

absl::StatusOr<std::shared_ptr<const BacktrackingPattern>> BacktrackingPattern::Compile(std::string_view pattern,
                                                                                        std::string_view options) {
  if (!Pcre().is_complete) return FailedPrecondition("it needs the package libpcre2-8-0");
  constexpr std::array<uint32_t, 5> kFlags = {PCRE2_CASELESS, PCRE2_MULTILINE, PCRE2_DOTALL, PCRE2_UTF, PCRE2_EXTENDED};
  uint32_t flags = PCRE2_UTF | PCRE2_AUTO_CALLOUT | PCRE2_NEVER_BACKSLASH_C;
  for (const char option : options) {
    const size_t known = std::string_view("imsux").find(option);
    if (known == std::string_view::npos)
      return InvalidArgument("option '", std::string_view(&option, 1), "' is not supported");
    flags |= kFlags[known];
  }
  int error = 0;
  PCRE2_SIZE offset = 0;
  const std::string text = (flags & PCRE2_EXTENDED) != 0 ? std::string(pattern) : OnlyAtLineBeginnings(pattern);
  pcre2_code* const code = Pcre().compile(PcreBytes(text), text.size(), flags, &error, &offset, nullptr);
  if (code != nullptr) return std::make_shared<const PcrePattern>(code, pattern);
  std::array<PCRE2_UCHAR, 256> message{};
  Pcre().get_error_message(error, message.data(), message.size());
  return InvalidArgument(reinterpret_cast<const char*>(message.data()), ", at byte ",
                         offset - (text.size() - pattern.size()));
}
#else
absl::StatusOr<std::shared_ptr<const BacktrackingPattern>> BacktrackingPattern::Compile(std::string_view,
                                                                                        std::string_view) {
  return InvalidArgument("it is wrong, or needs a build of this program with the package libpcre2-dev");
}
#endif

}  // namespace terrane::document
