#include "document/text/language.h"

#include <map>
#include <memory>
#include <new>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "common/base/status.h"
#include "document/text/word_functions.h"
#include "document/utf8.h"
#include "stop_words.h"

namespace terrane::text {

namespace {

// Lingua::StopWords has none.
constexpr std::string_view kTurkishStopWords =
    "acaba ama bana bazı belki ben beni benim bir biri birkaç biz bize bizi bizim bu buna bunu bunun çok çünkü da daha "
    "de diye en gibi hem hep hepsi her hiç için ile ise ki kim mi mı mu mü nasıl ne neden nerede niçin o ona onlar onu "
    "onun sen seni senin siz sizi sizin şey şu tüm ve veya ya yani";

}  // namespace

Language::Language(std::string name, std::string code, std::string_view stop_words)
    : name_(std::move(name)), code_(std::move(code)), listed_(stop_words) {
  for (const absl::string_view word : absl::StrSplit(ToAbsl(stop_words), ' '))
    stop_words_.emplace(word.data(), word.size());
}

const std::vector<Language>* Language::MakeAll(document::Libraries libraries) {
  auto* const all = new std::vector<Language>{{"english", "en", kStopWordsEN},      {"danish", "da", kStopWordsDA},
                                              {"dutch", "nl", kStopWordsNL},        {"finnish", "fi", kStopWordsFI},
                                              {"french", "fr", kStopWordsFR},       {"german", "de", kStopWordsDE},
                                              {"hungarian", "hu", kStopWordsHU},    {"italian", "it", kStopWordsIT},
                                              {"norwegian", "nb", kStopWordsNO},    {"portuguese", "pt", kStopWordsPT},
                                              {"romanian", "ro", kStopWordsRO},     {"russian", "ru", kStopWordsRU},
                                              {"spanish", "es", kStopWordsES},      {"swedish", "sv", kStopWordsSV},
                                              {"turkish", "tr", kTurkishStopWords}, {"none", "none", ""}};
  for (Language& language : *all) language.functions_ = &WordFunctions::Of(libraries);
  return all;
}

std::span<const Language> Language::All(document::Libraries libraries) {
  static const auto* const own = MakeAll(document::Libraries::kOwn);
  if (libraries == document::Libraries::kOwn) return *own;
  static const auto* const old = MakeAll(document::Libraries::kOld);
  return *old;
}

absl::StatusOr<const Language*> Language::Named(std::string_view name, document::Libraries libraries) {
  constexpr size_t kLongestName = 40;
  name = document::Utf8Prefix(name, kLongestName);
  const std::string lower = absl::AsciiStrToLower(ToAbsl(name));
  for (const Language& language : All(libraries)) {
    if (language.name_ == lower || language.code_ == lower) return &language;
  }
  return InvalidArgument("the language '", name, "' is not supported");
}

std::string Language::Stem(std::string_view word) const {
  if (name_ == "none") return std::string(word);
  thread_local std::map<const Language*, std::shared_ptr<sb_stemmer>> stemmers;
  std::shared_ptr<sb_stemmer>& stemmer = stemmers[this];
  if (stemmer == nullptr) stemmer.reset(functions_->new_stemmer(name_.c_str(), "UTF_8"), functions_->delete_stemmer);
  const sb_symbol* const stem = stemmer == nullptr
                                    ? nullptr
                                    : functions_->stem(stemmer.get(), reinterpret_cast<const sb_symbol*>(word.data()),
                                                       static_cast<int>(word.size()));
  if (stem == nullptr) throw std::bad_alloc();
  return {reinterpret_cast<const char*>(stem), static_cast<size_t>(functions_->length_of_stem(stemmer.get()))};
}

}  // namespace terrane::text
