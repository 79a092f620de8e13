// Compares texts as a dictionary does, and if wanted without regard to case or accents. docs/reference/filters.md lists the options.
//
// The order is ICU's. Indexes store sort keys, so they record a fingerprint of it.
//
// A small value. Pure and thread-safe. Values must come from validated documents.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "document/sort_order.h"
#include "document/value.h"

namespace terrane::document {

// The top-level field of a filter, and the stage of a pipeline, that names a collation.
inline constexpr std::string_view kCollationOperator = "$collation";

class IcuCollator;

class Collation {
 public:
  // Compares bytes.
  Collation() = default;
  // `spec` is such as {locale: "en", strength: 2}. kInvalidArgument names an option that is wrong or not supported.
  static absl::StatusOr<Collation> Parse(ValueView spec);
  // The one that a valid filter names.
  static Collation OfFilter(std::string_view filter);
  Value Spec() const;

  // Like Parse and Spec, for BSON that is not validated yet. Empty: simple.
  static absl::StatusOr<Collation> FromBson(std::string_view spec);
  std::string ToBson() const;
  bool is_simple() const { return collator_ == nullptr; }
  friend bool operator==(Collation, Collation) = default;
  uint64_t Fingerprint() const;
  // Whether a collation can matter for a value of this type.
  static bool MayHaveText(ValueView value) {
    return value.type() == Type::kString || value.type() == Type::kSymbol || value.IsContainer();
  }
  bool Affects(ValueView value) const { return !is_simple() && MayHaveText(value); }

  // The value with a sort key in the place of each text. Only for comparing: the keys are not UTF-8.
  Value Fold(ValueView value) const;
  // Like the functions with these names in value.h and key_encoding.h.
  int Compare(ValueView a, ValueView b) const {
    return Affects(a) && Affects(b) ? document::Compare(Fold(a), Fold(b)) : document::Compare(a, b);
  }
  void AppendKey(ValueView value, std::string* out) const;
  std::string EncodeKey(ValueView value) const;
  // Like those of SortOrder.
  std::string KeyOf(const SortOrder& order, std::string_view document) const;
  void SetKey(const SortOrder& order, std::string_view document, std::string* key) const;

  // The filter with this collation, unless it names one itself. An empty filter matches all documents.
  std::string InFilter(std::string_view filter) const;

 private:
  void AppendFolded(ValueView value, std::string* out) const;

  const IcuCollator* collator_ = nullptr;
};

}  // namespace terrane::document
