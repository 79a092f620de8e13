// Compares texts as a dictionary does, and if wanted without regard to case or accents. docs/reference/filters.md lists the options.
//
// The order is ICU's. Indexes store sort keys, so they record a fingerprint of it. Sort keys also travel between
// processes, which may have two versions of ICU (libraries.h). A pinned collation names its version in all that it sends.
//
// A small value. Pure and thread-safe. Values must come from validated documents.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "document/libraries.h"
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

  // The same options with the ICU of these libraries.
  absl::StatusOr<Collation> Pinned(Libraries libraries) const;
  // The same by the version of ICU. Changes nothing if that is 0, or if the collation is pinned already.
  Collation PinnedToIcu(uint32_t version) const;
  // The same for the collation that valid BSON names in its field $collation.
  static std::string PinWithin(std::string_view filter, uint32_t version);

  // Like Parse and Spec, for BSON that is not validated yet. Empty: simple. ToBson is for storing, so it is never pinned.
  static absl::StatusOr<Collation> FromBson(std::string_view spec);
  std::string ToBson() const;
  bool is_simple() const { return collator_ == nullptr; }
  friend bool operator==(Collation a, Collation b) { return a.collator_ == b.collator_; }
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
  bool is_pinned_ = false;
};

}  // namespace terrane::document
