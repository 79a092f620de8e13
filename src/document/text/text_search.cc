#include "document/text/text_search.h"

#include <algorithm>
#include <cstring>

#include "absl/strings/ascii.h"
#include "common/base/error_kind.h"
#include "document/text/scores.h"
#include "document/text/words.h"

namespace terrane::text {

namespace {

using Strings = std::vector<std::string>;

// What a document must have, or what it must not.
struct Sought {
  std::string words;
  Strings phrases;
  Strings terms;
};

// A minus after a space negates all up to the next space, or to the end of a phrase that begins before that.
void SplitSearch(std::string_view search, Sought* wanted, Sought* unwanted) {
  Sought* side = wanted;
  for (size_t i = 0; i < search.size(); ++i) {
    if (search[i] == '"') {
      const size_t end = std::min(search.find('"', i + 1), search.size());
      const std::string_view phrase = search.substr(i + 1, end - i - 1);
      if (end < search.size()) side->phrases.emplace_back(phrase);
      StrAppend(&side->words, " ", side == wanted ? phrase : "", " ");
      i = end;
      continue;
    }
    if (absl::ascii_isspace(search[i])) side = wanted;
    if (search[i] == '-' && (i == 0 || absl::ascii_isspace(search[i - 1]))) side = unwanted;
    side->words += search[i];
  }
}

Strings SortedTerms(std::string_view words, const Language* language, Exactness exactness) {
  Strings all;
  for (Terms terms(words, language, exactness); const std::string* term = terms.Next();) all.push_back(*term);
  std::ranges::sort(all);
  all.erase(std::unique(all.begin(), all.end()), all.end());
  return all;
}

class ParsedSearch final : public document::TextSearch {
 public:
  ParsedSearch(document::TextFields fields, std::string_view search, const Language* language, Exactness exactness)
      : fields_(std::move(fields)), exactness_(exactness) {
    SplitSearch(search, &wanted_, &unwanted_);
    for (Sought* side : {&wanted_, &unwanted_}) side->terms = SortedTerms(side->words, language, exactness);
    terms_ = SortedTerms(wanted_.words, language, {});
  }

  bool Matches(std::string_view document) const override {
    const auto texts = TextsOf(fields_, document);
    // Only the index lacks stop words. So "-others" excludes a text with "other".
    Exactness of_text = exactness_;
    of_text.stop_words = true;
    if (!texts.ok() || !HasTerm(*texts, terms_, {}) || HasTerm(*texts, unwanted_.terms, of_text)) return false;
    return (!is_exact() || HasTerm(*texts, wanted_.terms, of_text)) && (phrases() == 0 || MatchesPhrases(*texts));
  }

  double Score(std::string_view document) const override {
    double sum = 0;
    for (const document::ScoredTerm& one :
         ScoresOf(TextsOf(fields_, document).value_or(std::vector<WeightedText>()), &terms_))
      sum += one.score;
    return sum;
  }

  const Strings& terms() const override { return terms_; }
  bool terms_decide() const override { return !is_exact() && phrases() == 0 && unwanted_.terms.empty(); }
  size_t phrases() const { return wanted_.phrases.size() + unwanted_.phrases.size(); }

 private:
  bool is_exact() const { return exactness_.letter_case || exactness_.accents; }

  static bool HasTerm(const std::vector<WeightedText>& texts, const Strings& sought, Exactness exactness) {
    if (sought.empty()) return false;
    for (const WeightedText& text : texts) {
      for (Terms terms(text.text, text.language, exactness); const std::string* term = terms.Next();) {
        if (std::ranges::binary_search(sought, *term)) return true;
      }
    }
    return false;
  }

  bool MatchesPhrases(const std::vector<WeightedText>& texts) const {
    // No phrase contains the byte between the texts.
    std::map<const Language*, std::string> joined;
    for (const WeightedText& text : texts)
      StrAppend(&joined[text.language], Folded(text.text, *text.language, exactness_), "\xFF");
    const auto is_there = [&](const std::string& phrase) {
      return std::ranges::any_of(joined, [&](const auto& all) {
        const std::string folded = Folded(phrase, *all.first, exactness_);
        return memmem(all.second.data(), all.second.size(), folded.data(), folded.size()) != nullptr;
      });
    };
    return std::ranges::all_of(wanted_.phrases, is_there) && std::ranges::none_of(unwanted_.phrases, is_there);
  }

  const document::TextFields fields_;
  const Exactness exactness_;
  Sought wanted_;
  Sought unwanted_;
  Strings terms_;  // as the index has them
};

}  // namespace

absl::StatusOr<std::shared_ptr<const document::TextSearch>> ParseSearch(document::ValueView operand,
                                                                        const document::TextFields& fields) {
  using document::Type;
  if (operand.type() != Type::kDocument) return InvalidArgument("needs an object with $search");
  std::string_view search, language = fields.language;
  Exactness exactness;
  for (const document::Field& option : document::Fields(operand.AsDocument())) {
    if (option.name == "$search" || option.name == "$language") {
      if (option.value.type() != Type::kString) return Invalid(ErrorKind::kWrongType, option.name, " must be a string");
      (option.name == "$search" ? search : language) = option.value.AsString();
    } else if (option.name == "$caseSensitive" || option.name == "$diacriticSensitive") {
      if (option.value.type() != Type::kBool) return Invalid(ErrorKind::kWrongType, option.name, " must be a boolean");
      (option.name == "$caseSensitive" ? exactness.letter_case : exactness.accents) = option.value.AsBool();
    } else {
      return InvalidArgument("has no option '", option.name, "'");
    }
  }
  if (!document::FindDirect(operand.AsDocument(), "$search")) return InvalidArgument("needs $search");
  if (search.size() > kLongestSearch) return InvalidArgument("$search has more than ", kLongestSearch, " bytes");
  TERRANE_ASSIGN_OR_RETURN(const Language* named, Language::Named(language, fields.libraries));
  auto parsed = std::make_shared<const ParsedSearch>(fields, search, named, exactness);
  if (parsed->phrases() > kMostPhrases) return InvalidArgument("$search has more than ", kMostPhrases, " phrases");
  return parsed;
}

}  // namespace terrane::text
