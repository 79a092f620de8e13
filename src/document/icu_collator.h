// Internal: a collator of ICU. The library is loaded at its first use, so the C++ client does not need it.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "document/value.h"

namespace terrane::document {

// Immutable and thread-safe.
class IcuCollator {
 public:
  // `spec` is a collation other than "simple". Equal collations give the same object, which lives as long as the process.
  static absl::StatusOr<const IcuCollator*> Of(std::string_view spec);
  virtual ~IcuCollator() = default;

  // With all options, as MongoDB lists them.
  virtual const std::string& spec() const = 0;
  virtual std::string SortKey(std::string_view text) const = 0;
  // Differs if a version of ICU may give other sort keys.
  virtual uint64_t Fingerprint() const = 0;
};

}  // namespace terrane::document
