// Finds many fields of one object, and passes over each of its fields at most once. Not thread-safe, except for FindKnown.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "absl/container/inlined_vector.h"
#include "document/value.h"

namespace terrane::document {

// It keeps no pointer. So each call gets the object: the same bytes until the next Clear.
class FieldFinder {
 public:
  void Clear() {
    count_ = 0;
    next_ = kFirstField;
  }

  // Like FindDirect.
  std::optional<ValueView> Find(std::string_view object, std::string_view name);

  // After ReadAll, FindKnown is like FindDirect.
  void ReadAll(std::string_view object);
  std::optional<ValueView> FindKnown(std::string_view object, std::string_view name) const;

 private:
  static constexpr size_t kFirstField = 4;
  static constexpr size_t kUsualFields = 128;

  // Reads up to the next field whose name has this tag. False: there is none. No name has kNoTag.
  static constexpr int64_t kNoTag = int64_t{1} << 32;
  bool ReadUpTo(std::string_view object, int64_t tag);

  // For the first count_ fields: a hash of the name, in the type that wmemchr searches; where the field begins.
  absl::InlinedVector<wchar_t, kUsualFields> tags_;
  absl::InlinedVector<uint32_t, kUsualFields> starts_;
  size_t count_ = 0;
  size_t next_ = kFirstField;
};

}  // namespace terrane::document
