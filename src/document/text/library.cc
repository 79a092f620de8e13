#include "document/text/library.h"

#include <array>

#include "common/base/status.h"
#include "document/shard_key.h"
#include "document/text/scores.h"
#include "document/text/text_search.h"
#include "document/text/word_functions.h"
#include "document/text/words.h"

namespace terrane::text {

namespace {

absl::StatusOr<std::vector<document::ScoredTerm>> TermsOfDocument(const document::TextFields& fields,
                                                                  std::string_view document) {
  TERRANE_ASSIGN_OR_RETURN(const std::vector<WeightedText> texts, TextsOf(fields, document));
  return ScoresOf(texts);
}

// Such as "15.0".
std::string UnicodeVersionOf(document::Libraries libraries) {
  std::array<uint8_t, U_MAX_VERSION_LENGTH> version{};
  WordFunctions::Of(libraries).unicode_version(version.data());
  std::array<char, U_MAX_VERSION_STRING_LENGTH> text{};
  u_versionToString(version.data(), text.data());
  return text.data();
}

// Snowball does not tell its version. So each stemmer gets the stop words of all languages, and some long words.
uint64_t ComputeFingerprint(document::Libraries libraries) {
  std::string sample =
      "added evening organization university emergency geologists skies generously Häuser Schülerinnen l'été "
      "continuellement ambiguë kleinigheden acción divano națională ёлками kitaplarımız";
  for (const Language& language : Language::All(libraries)) StrAppend(&sample, " ", language.listed_stop_words());
  std::string results = UnicodeVersionOf(libraries);
  for (const Language& language : Language::All(libraries)) {
    for (Terms terms(sample, &language); const std::string* term = terms.Next();) StrAppend(&results, " ", *term);
  }
  return document::HashValue(document::Value::String(results));
}

uint64_t Fingerprint(document::Libraries libraries) {
  static const uint64_t own = ComputeFingerprint(document::Libraries::kOwn);
  if (libraries == document::Libraries::kOwn) return own;
  static const uint64_t old = ComputeFingerprint(document::Libraries::kOld);
  return old;
}

absl::Status CheckLanguage(std::string_view name) {
  return Language::Named(name, document::Libraries::kOwn).status();
}

}  // namespace

void Install() {
  static constexpr document::TextLibrary kLibrary{CheckLanguage, TermsOfDocument, ParseSearch, Fingerprint};
  document::text_library = &kLibrary;
}

}  // namespace terrane::text
