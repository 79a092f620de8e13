// Which operator or stage of a request is wrong, and how. MongoDB has an error code for most such pairs, too many for
// ErrorKind. Like its kind, an error keeps its mistake through Annotate and between processes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/status.h"

namespace terrane {

// The numbers travel in ErrorDetail, so they never change. A newer process may send others.
enum class Flaw : uint8_t {
  // Of all operands together.
  kCount = 1,
  kForm = 2,  // such as a number in the place of an object with options
  kConflict = 3,
  // Of one operand.
  kUnknown = 4,
  kMissing = 5,
  kType = 6,
  kNotWhole = 7,
  kValue = 8,
  // Of a name or a path.
  kEmpty = 9,
  kEmptyPart = 10,
  kLastDot = 11,
  kDollar = 12,
  kDot = 13,
  // Of a stage in its pipeline.
  kPlace = 14,
};

struct Mistake {
  Flaw flaw;
  std::string operand{};  // its name, or its place from 1 on; may be empty
  std::string subject{};  // such as "$concat" or "path"; empty: not known yet
};

// OK stays OK.
absl::Status WithMistake(absl::Status status, const Mistake& mistake);
std::optional<Mistake> MistakeOf(const absl::Status& status);
// Names the subject of a mistake that has none yet.
absl::Status MadeIn(std::string_view subject, absl::Status status);

template <typename... Args>
absl::Status Mistaken(const Mistake& mistake, Args&&... args) {
  return WithMistake(InvalidArgument(std::forward<Args>(args)...), mistake);
}

// For a path with an empty component.
Mistake GapInPath(std::string_view path);

// The form for ErrorDetail. Empty: there is no mistake.
std::string EncodedMistakeOf(const absl::Status& status);
absl::Status WithEncodedMistake(absl::Status status, const std::string& encoded);

}  // namespace terrane
