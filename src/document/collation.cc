#include "document/collation.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "common/status.h"
#include "document/builder.h"
#include "document/bytes.h"
#include "document/collation_letters.h"
#include "document/key_encoding.h"

namespace terrane::document {
namespace {

// The languages whose order is the root order.
constexpr std::string_view kRootLocales[] = {"de", "de_AT", "en", "en_US", "fr", "ga", "id",
                                             "it", "ms",    "nl", "pt",    "sw", "zu"};

// Whether an option has a value that changes nothing here.
bool IsNeutralOption(const Field& option) {
  const auto is = [&option](const Value& value) { return Equal(option.value, value); };
  if (option.name == "caseFirst") return is(Value::String("off")) || is(Value::String("lower"));
  if (option.name == "alternate") return is(Value::String("non-ignorable"));
  if (option.name == "backwards") return is(Value::Bool(false));
  return option.name == "normalization" || option.name == "maxVariable" || option.name == "version";
}

// Removes the first character of a text, which is UTF-8.
char32_t TakeCodePoint(std::string_view* text) {
  const auto first = static_cast<uint8_t>(text->front());
  const size_t size = std::min<size_t>(first < 0x80 ? 1 : first < 0xE0 ? 2 : first < 0xF0 ? 3 : 4, text->size());
  char32_t code = size == 1 ? first : first & (0x7FU >> size);
  for (size_t i = 1; i < size; ++i) code = code << 6 | (static_cast<uint8_t>((*text)[i]) & 0x3FU);
  text->remove_prefix(size);
  return code;
}

// Removes the digits with which the text begins. They count as one character, by their value.
void TakeNumber(std::string_view* text, CollationWeights* weights) {
  std::string_view digits = text->substr(0, text->find_first_not_of("0123456789"));
  text->remove_prefix(digits.size());
  digits.remove_prefix(std::min(digits.find_first_not_of('0'), digits.size()));
  AppendWeights(U'0', weights);
  AppendBig(static_cast<uint32_t>(digits.size()), &weights->letters);
  weights->letters += digits;
}

}  // namespace

absl::StatusOr<Collation> Collation::Parse(ValueView spec) {
  const std::optional<ValueView> locale =
      spec.type() == Type::kDocument ? FindDirect(spec.AsDocument(), "locale") : std::nullopt;
  if (!locale || locale->type() != Type::kString)
    return InvalidArgument("collation needs a locale, such as {\"locale\": \"en\"}");
  Collation collation;
  if (locale->AsString() == "simple") return collation;
  if (std::ranges::find(kRootLocales, locale->AsString()) == std::end(kRootLocales))
    return InvalidArgument("collation: the locale '", locale->AsString(),
                           "' is not supported; \"en\" suits most languages");
  collation.strength_ = 3;
  for (const Field& option : Fields(spec.AsDocument())) {
    const int64_t number = option.value.ToInt64().value_or(0);
    if (option.name == "strength" && number >= 1 && number <= 4) {
      // The fourth level only tells apart what `alternate` would ignore.
      collation.strength_ = static_cast<uint8_t>(std::min<int64_t>(number, 3));
    } else if ((option.name == "caseLevel" || option.name == "numericOrdering") && option.value.type() == Type::kBool) {
      (option.name == "caseLevel" ? collation.case_level_ : collation.numeric_) = option.value.AsBool();
    } else if (option.name != "locale" && !IsNeutralOption(option)) {
      return InvalidArgument("collation: the option '", option.name, "' is not supported with this value");
    }
  }
  return collation;
}

Collation Collation::OfFilter(std::string_view filter) {
  const std::optional<ValueView> spec = FindDirect(filter, kCollationOperator);
  return spec ? Parse(*spec).value_or(Collation()) : Collation();
}

Value Collation::Spec() const {
  Builder spec = Builder().Append("locale", is_simple() ? "simple" : "en");
  if (!is_simple())
    spec.Append("strength", strength_).Append("caseLevel", case_level_).Append("numericOrdering", numeric_);
  return {Type::kDocument, spec.Finish()};
}

// The letters of the whole text decide first, then its accents, then its case.
std::string Collation::SortKey(std::string_view text) const {
  CollationWeights weights;
  while (!text.empty()) {
    if (numeric_ && text.front() >= '0' && text.front() <= '9') {
      TakeNumber(&text, &weights);
    } else {
      AppendWeights(TakeCodePoint(&text), &weights);
    }
  }
  if (strength_ >= 2) weights.letters.append(1, kBelowAllWeights).append(weights.accents);
  if (strength_ >= 3 || case_level_) weights.letters.append(1, kBelowAllWeights).append(weights.cases);
  if (strength_ >= 3) weights.letters.append(1, kBelowAllWeights).append(weights.variants);
  return std::move(weights.letters);
}

void Collation::AppendFolded(ValueView value, std::string* out) const {
  if (!Affects(value)) {
    out->append(value.bytes());
  } else if (!value.IsContainer()) {
    out->append(Value::String(SortKey(value.AsString())).view().bytes());
  } else {
    const size_t start = OpenDocument(out);
    for (const Field& field : Fields(value.AsDocument())) {
      AppendElementHead(static_cast<uint8_t>(field.value.type()), field.name, out);
      AppendFolded(field.value, out);
    }
    CloseDocument(start, out);
  }
}

Value Collation::Fold(ValueView value) const {
  std::string bytes;
  AppendFolded(value, &bytes);
  return {value.type(), std::move(bytes)};
}

void Collation::AppendKey(ValueView value, std::string* out) const {
  Affects(value) ? document::AppendKey(Fold(value), out) : document::AppendKey(value, out);
}

std::string Collation::EncodeKey(ValueView value) const {
  std::string key;
  AppendKey(value, &key);
  return key;
}

std::string Collation::KeyOf(const SortOrder& order, std::string_view document) const {
  if (is_simple()) return order.KeyOf(document);
  Builder folded;
  for (const Field& field : Fields(document)) {
    const auto begins_here = [&field](const SortOrder::Part& part) {
      return std::string_view(part.path).substr(0, part.path.find('.')) == field.name;
    };
    if (std::ranges::any_of(order.parts(), begins_here)) folded.Append(field.name, Fold(field.value));
  }
  return order.KeyOf(folded.Finish());
}

std::string Collation::RemovedFrom(std::string_view filter) {
  Builder rest;
  for (const Field& field : Fields(filter)) {
    if (field.name != kCollationOperator) rest.AppendElement(field.element);
  }
  return rest.Finish();
}

std::string Collation::InFilter(std::string_view filter) const {
  if (is_simple() || FindDirect(filter, kCollationOperator)) return std::string(filter);
  Builder collated;
  for (const Field& field : Fields(filter)) collated.AppendElement(field.element);
  return collated.Append(kCollationOperator, Spec()).Finish();
}

}  // namespace terrane::document
