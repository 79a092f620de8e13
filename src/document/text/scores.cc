#include "document/text/scores.h"

#include <algorithm>
#include <cmath>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/match.h"
#include "common/base/error_kind.h"
#include "document/text/words.h"

namespace terrane::text {

namespace {

using document::Type;
using document::ValueView;

class TextCollector {
 public:
  TextCollector(const document::TextFields* fields, std::vector<WeightedText>* out)
      : fields_(*fields), out_(*out), has_wildcard_(fields->weights.contains("$**")) {}

  // An object may name the language of all that is in it.
  absl::Status AddObject(std::string_view object, const std::string& prefix, const Language* language) {
    if (const std::optional<ValueView> name = document::FindDirect(object, fields_.language_field)) {
      const auto named = name->type() == Type::kString ? Language::Named(name->AsString(), fields_.libraries)
                                                       : InvalidArgument("it must be a string");
      if (!named.ok())
        return Invalid(ErrorKind::kBadLanguage, "language override in field '", prefix, fields_.language_field,
                       "': ", MessageOf(named.status()));
      language = *named;
    }
    for (const document::Field& field : document::Fields(object)) {
      // No path names a field with a dot.
      if ((has_wildcard_ && field.name == fields_.language_field) || field.name.find('.') != field.name.npos) continue;
      if (field.value.type() == Type::kString || field.value.IsContainer())
        TERRANE_RETURN_IF_ERROR(Add(field.value, StrCat(prefix, field.name), language));
    }
    return absl::OkStatus();
  }

 private:
  absl::Status Add(ValueView value, const std::string& path, const Language* language) {
    const auto& weights = fields_.weights;
    if (value.type() == Type::kString) {
      // As in MongoDB, a weight of "$**" has no effect.
      const auto weight = weights.find(path);
      if (weight != weights.end() || has_wildcard_)
        out_.push_back({value.AsString(), language, weight == weights.end() ? 1.0 : weight->second});
    } else if (value.type() == Type::kDocument) {
      const std::string prefix = path + ".";
      const auto inner = weights.lower_bound(prefix);
      if (has_wildcard_ || (inner != weights.end() && inner->first.starts_with(prefix)))
        return AddObject(value.AsDocument(), prefix, language);
    } else if (value.type() == Type::kArray) {
      for (const document::Field& element : document::Fields(value.AsDocument())) {
        if (element.value.type() != Type::kArray || has_wildcard_)
          TERRANE_RETURN_IF_ERROR(Add(element.value, path, language));
      }
    }
    return absl::OkStatus();
  }

  const document::TextFields& fields_;
  std::vector<WeightedText>& out_;
  const bool has_wildcard_;
};

// Each repetition counts half as much as the one before. A term counts more in a short text, and most as the whole text.
double ScoreIn(const WeightedText& text, const std::string& term, int count, int of_all) {
  constexpr double kForWholeText = 1.1;
  const double score = text.weight * (2 - std::ldexp(2, -count)) * (0.5 * count / of_all + 0.5);
  return absl::EqualsIgnoreCase(ToAbsl(text.text), term) ? score * kForWholeText : score;
}

}  // namespace

absl::StatusOr<std::vector<WeightedText>> TextsOf(const document::TextFields& fields, std::string_view document) {
  TERRANE_ASSIGN_OR_RETURN(const Language* language, Language::Named(fields.language, fields.libraries));
  std::vector<WeightedText> texts;
  TERRANE_RETURN_IF_ERROR(TextCollector(&fields, &texts).AddObject(document, "", language));
  return texts;
}

std::vector<document::ScoredTerm> ScoresOf(const std::vector<WeightedText>& texts,
                                           const std::vector<std::string>* only) {
  constexpr size_t kUsualTerms = 48;
  std::vector<document::ScoredTerm> scores;
  absl::flat_hash_map<std::string, size_t> places(only == nullptr ? kUsualTerms : 0);  // in `scores` and `counts`
  std::vector<int> counts;
  std::vector<size_t> counted;
  for (const WeightedText& text : texts) {
    int all = 0;
    for (Terms terms(text.text, text.language); const std::string* term = terms.Next(); ++all) {
      if (only != nullptr && !std::ranges::binary_search(*only, *term)) continue;
      const auto [place, is_new] = places.try_emplace(*term, scores.size());
      if (is_new) {
        scores.push_back({*term});
        counts.push_back(0);
      }
      if (counts[place->second]++ == 0) counted.push_back(place->second);
    }
    for (const size_t i : counted) scores[i].score += ScoreIn(text, scores[i].term, std::exchange(counts[i], 0), all);
    counted.clear();
  }
  std::ranges::sort(scores, {}, &document::ScoredTerm::term);
  return scores;
}

}  // namespace terrane::text
