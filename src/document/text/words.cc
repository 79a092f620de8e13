#include "document/text/words.h"

#include <unicode/unistr.h>
#include <unicode/utf8.h>

#include <algorithm>
#include <array>
#include <new>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "common/base/strings.h"
#include "document/shard_key.h"
#include "document/text/word_functions.h"
#include "document/utf8.h"

namespace terrane::text {

namespace {

constexpr UChar32 kAsciiEnd = 0x80;

// REQUIRES: the text is not empty.
UChar32 TakeCharacter(std::string_view* text) {
  const auto* const bytes = reinterpret_cast<const uint8_t*>(text->data());
  int32_t size = 1;
  UChar32 character = bytes[0];
  if (character >= kAsciiEnd)
    character = utf8_nextCharSafeBody(bytes, &size, static_cast<int32_t>(text->size()), character,
                                      /*strict=*/-3);  // U+FFFD for damage
  text->remove_prefix(static_cast<size_t>(size));
  return character;
}

bool SeparatesWords(UChar32 character, const WordFunctions& unicode) {
  constexpr UProperty kProperties[] = {UCHAR_WHITE_SPACE, UCHAR_PATTERN_SYNTAX, UCHAR_DASH,
                                       UCHAR_HYPHEN,      UCHAR_QUOTATION_MARK, UCHAR_TERMINAL_PUNCTUATION};
  return unicode.is_alphanumeric(character) == 0 &&
         std::ranges::any_of(kProperties, [&](UProperty one) { return unicode.has_property(character, one) != 0; });
}

void AppendWithoutAccents(UChar32 character, const WordFunctions& unicode, icu::UnicodeString* out) {
  const auto is_accent = [&](UChar32 one) { return unicode.has_property(one, UCHAR_DIACRITIC) != 0; };
  if (is_accent(character)) return;
  UErrorCode error = U_ZERO_ERROR;
  const UNormalizer2* const composer = unicode.composer(&error);
  if (composer == nullptr) throw std::bad_alloc();
  constexpr int32_t kRoom = 32;  // no character has so many parts
  std::array<UChar, kRoom> units{};
  const int32_t length = unicode.decompose(composer, character, units.data(), kRoom, &error);
  if (length < 0) {
    out->append(character);
    return;
  }
  const icu::UnicodeString parts(units.data(), length);
  icu::UnicodeString kept;
  for (int32_t i = 0; i < parts.length(); i = parts.moveIndex32(i, 1)) {
    if (!is_accent(parts.char32At(i))) kept.append(parts.char32At(i));
  }
  const UChar* const bare = std::as_const(kept).getBuffer();
  out->append(units.data(), 0, unicode.normalize(composer, bare, kept.length(), units.data(), kRoom, &error));
}

// Empty for a stop word that is ignored.
std::string TermOf(std::string_view word, const Language& language, Exactness exactness) {
  if (word.size() > kLongestWord) {
    const std::string folded = Folded(word, language, exactness);
    return StrCat(document::Utf8Prefix(folded, kLongestWord), " ",
                  document::HashValue(document::Value::String(folded)));
  }
  const std::string lower = Folded(word, language, {.accents = true});
  if (!exactness.stop_words && language.IsStopWord(lower)) return "";
  // The stemmer reads only valid UTF-8. Folded also replaces invalid bytes.
  const std::string stem =
      language.Stem(exactness.letter_case ? Folded(word, language, {.letter_case = true, .accents = true}) : lower);
  return Folded(stem, language, {.letter_case = true, .accents = exactness.accents});
}

// Most words of a text are frequent ones, and a stem takes ten times as long as a look into this table.
const std::string& RememberedTermOf(std::string_view word, const Language& language, bool stop_words) {
  struct Known {
    const Language* language = nullptr;
    bool stop_words = false;
    std::string word;
    std::string term;
  };
  constexpr size_t kKnownWords = 8192;
  thread_local std::vector<Known> table(kKnownWords);
  Known& known = table[(std::hash<std::string_view>()(word) + (stop_words ? 1 : 0)) % kKnownWords];
  if (known.language != &language || known.stop_words != stop_words || known.word != word)
    known = {&language, stop_words, std::string(word), TermOf(word, language, {.stop_words = stop_words})};
  return known.term;
}

}  // namespace

std::string Folded(std::string_view text, const Language& language, Exactness exactness) {
  const uint32_t options = language.is_turkish() ? U_FOLD_CASE_EXCLUDE_SPECIAL_I : U_FOLD_CASE_DEFAULT;
  std::string folded;
  folded.reserve(text.size());
  while (!text.empty()) {
    UChar32 character = TakeCharacter(&text);
    // For Unicode, ^ and ` are accents.
    if (character < kAsciiEnd && character != '^' && character != '`' && options == U_FOLD_CASE_DEFAULT) {
      folded += exactness.letter_case ? static_cast<char>(character)
                                      : absl::ascii_tolower(static_cast<unsigned char>(character));
      continue;
    }
    if (!exactness.letter_case) character = language.functions().fold_case(character, options);
    icu::UnicodeString kept;
    if (exactness.accents) {
      kept.append(character);
    } else {
      AppendWithoutAccents(character, language.functions(), &kept);
    }
    kept.toUTF8String(folded);
  }
  return folded;
}

std::string_view Terms::NextWord() {
  static const auto ascii = [] {
    std::array<bool, kAsciiEnd> separates{};
    for (UChar32 character = 0; character < kAsciiEnd; ++character)
      separates[character] = SeparatesWords(character, WordFunctions());
    return separates;
  }();
  const std::string_view begin = rest_;
  while (!rest_.empty()) {
    const size_t size = begin.size() - rest_.size();
    const UChar32 character = TakeCharacter(&rest_);
    const bool separates = character < kAsciiEnd ? ascii[character] : SeparatesWords(character, language_.functions());
    if (separates && (character != '\'' || !language_.is_english())) return begin.substr(0, size);
  }
  return begin;
}

const std::string* Terms::Next() {
  constexpr size_t kLongestKnown = 32;
  while (!rest_.empty()) {
    const std::string_view word = NextWord();
    if (word.empty()) continue;
    const bool is_usual = !exactness_.letter_case && !exactness_.accents && word.size() <= kLongestKnown;
    if (!is_usual) term_ = TermOf(word, language_, exactness_);
    const std::string& term = is_usual ? RememberedTermOf(word, language_, exactness_.stop_words) : term_;
    if (!term.empty()) return &term;
  }
  return nullptr;
}

}  // namespace terrane::text
