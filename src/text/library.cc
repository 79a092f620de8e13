#include "text/library.h"

#include <unicode/uchar.h>

#include "common/status.h"
#include "document/shard_key.h"
#include "text/scores.h"
#include "text/text_search.h"
#include "text/words.h"

namespace terrane::text {

namespace {

absl::StatusOr<std::vector<document::ScoredTerm>> TermsOfDocument(const document::TextFields& fields,
                                                                  std::string_view document) {
  TERRANE_ASSIGN_OR_RETURN(const std::vector<WeightedText> texts, TextsOf(fields, document));
  return ScoresOf(texts);
}

// Snowball does not tell its version. So each stemmer gets the stop words of all languages, and some long words.
uint64_t ComputeFingerprint() {
  std::string sample =
      "added evening organization university emergency geologists skies generously Häuser Schülerinnen l'été "
      "continuellement ambiguë kleinigheden acción divano națională ёлками kitaplarımız";
  for (const Language& language : Language::All()) StrAppend(&sample, " ", language.listed_stop_words());
  std::string results = U_UNICODE_VERSION;
  for (const Language& language : Language::All()) {
    for (Terms terms(sample, &language); const std::string* term = terms.Next();) StrAppend(&results, " ", *term);
  }
  return document::HashValue(document::Value::String(results));
}

uint64_t Fingerprint() {
  static const uint64_t fingerprint = ComputeFingerprint();
  return fingerprint;
}

}  // namespace

void Install() {
  static constexpr document::TextLibrary kLibrary{[](std::string_view name) { return Language::Named(name).status(); },
                                                  TermsOfDocument, ParseSearch, Fingerprint};
  document::text_library = &kLibrary;
}

}  // namespace terrane::text
