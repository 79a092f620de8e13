// Internal: a collator of ICU.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "document/libraries.h"
#include "document/value.h"

namespace terrane::document {

inline constexpr std::string_view kPinnedIcuPrefix = "icu ";

// Immutable and thread-safe.
class IcuCollator {
 public:
  // `spec` is a collation other than "simple". Equal collations give the same object, which lives as long as the process.
  // That also holds for two versions of ICU, if they give the same sort keys.
  static absl::StatusOr<const IcuCollator*> Of(std::string_view spec, Libraries libraries);
  virtual ~IcuCollator() = default;

  // With all options, as MongoDB lists them.
  virtual const std::string& spec() const = 0;
  // The same, but its version is that of this collator's ICU, such as "icu 72".
  virtual const std::string& pinned_spec() const = 0;
  virtual std::string SortKey(std::string_view text) const = 0;
  // Differs if a version of ICU may give other sort keys.
  virtual uint64_t Fingerprint() const = 0;
};

}  // namespace terrane::document
