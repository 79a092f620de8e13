// Which paths the part "$**" of an index covers, and what the index stores of their values. Pure.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "document/collation.h"

namespace terrane::document {

// A wildcard index must take any document. So it has only so many bytes of a text or binary value, and only the type of an
// object or of an array in an array.
inline constexpr size_t kWildcardValueBytes = 512;

class WildcardPaths {
 public:
  static bool IsWildcard(std::string_view path) { return path == "$**" || path.ends_with(".$**"); }
  // `projection` is BSON such as {a: 1, "b.c": 1} or {a: 0}, or empty.
  static absl::StatusOr<WildcardPaths> Parse(std::string_view wildcard, std::string_view projection);

  bool Covers(std::string_view path) const;
  // Whether a covered path may begin with this field of the top level.
  bool MayCoverWithin(std::string_view name) const;
  // For IndexKey::Entries::array_fields: if none of these bits is set, no document has an array on the path.
  static uint32_t ArrayBits(std::string_view path);

  // Calls `add` for each covered path with each of its stored values.
  using Add = std::function<absl::Status(std::string_view path, ValueView value)>;
  absl::Status Visit(std::string_view document, Collation collation, const Add& add, uint32_t* array_bits) const;

 private:
  class Walk;
  absl::Status AddProjection(std::string_view projection, const std::string& prefix);

  std::vector<std::string> included_;  // none: all
  std::vector<std::string> excluded_;
  bool has_id_ = false;
};

}  // namespace terrane::document
