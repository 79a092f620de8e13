#include "document/collation.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "absl/strings/numbers.h"
#include "common/base/error_kind.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/bytes.h"
#include "document/icu_collator.h"
#include "document/key_encoding.h"
#include "document/validate.h"

namespace terrane::document {

absl::StatusOr<Collation> Collation::Parse(ValueView spec) {
  const ValueView locale =
      FindDirect(spec.type() == Type::kDocument ? spec.AsDocument() : "", "locale").value_or(ValueView());
  if (locale.type() != Type::kString) {
    return Invalid(locale.type() == Type::kNull ? ErrorKind::kMissingField : ErrorKind::kWrongType,
                   "collation needs a locale, such as {\"locale\": \"en\"}");
  }
  Collation collation;
  if (locale.AsString() == "simple") return collation;
  const std::optional<ValueView> given = FindDirect(spec.AsDocument(), "version");
  const std::string_view version = given && given->type() == Type::kString ? given->AsString() : "";
  uint32_t icu = 0;
  collation.is_pinned_ =
      version.starts_with(kPinnedIcuPrefix) && absl::SimpleAtoi(ToAbsl(version.substr(kPinnedIcuPrefix.size())), &icu);
  const Libraries libraries = collation.is_pinned_ ? LibrariesWithIcu(icu) : UsualLibraries();
  TERRANE_ASSIGN_OR_RETURN(collation.collator_, IcuCollator::Of(spec.AsDocument(), libraries));
  return collation;
}

absl::StatusOr<Collation> Collation::Pinned(Libraries libraries) const {
  Collation pinned;
  if (is_simple()) return pinned;
  TERRANE_ASSIGN_OR_RETURN(pinned.collator_, IcuCollator::Of(collator_->spec(), libraries));
  pinned.is_pinned_ = true;
  return pinned;
}

Collation Collation::PinnedToIcu(uint32_t version) const {
  return version == 0 || is_pinned_ ? *this : Pinned(LibrariesWithIcu(version)).value_or(*this);
}

std::string Collation::PinWithin(std::string_view filter, uint32_t version) {
  if (version == 0 || !FindDirect(filter, kCollationOperator)) return std::string(filter);
  Builder pinned;
  for (const Field& field : Fields(filter)) {
    // The parser of the filter reports a wrong one.
    const Collation named = field.name == kCollationOperator ? Parse(field.value).value_or(Collation()) : Collation();
    if (named.is_simple()) {
      pinned.AppendElement(field.element);
    } else {
      pinned.Append(field.name, named.PinnedToIcu(version).Spec());
    }
  }
  return pinned.Finish();
}

absl::StatusOr<Collation> Collation::FromBson(std::string_view spec) {
  if (spec.empty()) return Collation();
  TERRANE_RETURN_IF_ERROR(Annotate(ValidateStrictStructure(spec), "collation"));
  return Parse({Type::kDocument, spec});
}

Collation Collation::OfFilter(std::string_view filter) {
  const std::optional<ValueView> spec = FindDirect(filter, kCollationOperator);
  return spec ? Parse(*spec).value_or(Collation()) : Collation();
}

Value Collation::Spec() const {
  if (is_simple()) return {Type::kDocument, Builder().Append("locale", "simple").Finish()};
  return {Type::kDocument, is_pinned_ ? collator_->pinned_spec() : collator_->spec()};
}

std::string Collation::ToBson() const {
  return is_simple() ? "" : collator_->spec();
}

uint64_t Collation::Fingerprint() const {
  return is_simple() ? 0 : collator_->Fingerprint();
}

void Collation::AppendFolded(ValueView value, std::string* out) const {
  if (!Affects(value)) {
    out->append(value.bytes());
  } else if (!value.IsContainer()) {
    out->append(Value::String(collator_->SortKey(value.AsString())).view().bytes());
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
  std::string key;
  SetKey(order, document, &key);
  return key;
}

void Collation::SetKey(const SortOrder& order, std::string_view document, std::string* key) const {
  if (is_simple()) return order.SetKey(document, key);
  Builder folded;
  for (const Field& field : Fields(document)) {
    const auto begins_here = [&field](const SortOrder::Part& part) {
      return std::string_view(part.path).substr(0, part.path.find('.')) == field.name;
    };
    if (std::ranges::any_of(order.parts(), begins_here)) folded.Append(field.name, Fold(field.value));
  }
  order.SetKey(folded.Finish(), key);
}

std::string Collation::InFilter(std::string_view filter) const {
  if (is_simple() || FindDirect(filter, kCollationOperator)) return std::string(filter);
  Builder collated;
  for (const Field& field : Fields(filter)) collated.AppendElement(field.element);
  return collated.Append(kCollationOperator, Spec()).Finish();
}

}  // namespace terrane::document
