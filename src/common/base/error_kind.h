// What is wrong with a request, more exactly than kInvalidArgument says. An error gets its kind where it arises, and keeps
// it through Annotate and between processes. So no code has to search its message.
#pragma once

#include <cstdint>
#include <utility>

#include "common/base/status.h"

namespace terrane {

// The numbers travel in ErrorDetail, so they never change. A newer process may send others.
enum class ErrorKind : uint8_t {
  kNone = 0,
  kBadSyntax = 1,
  kWrongType = 2,
  kFailedConversion = 3,
  kUnknownExpression = 4,
  kMisplacedExpression = 5,
  kMisplacedStage = 6,
  kEmptyName = 7,
  kBlockedPath = 8,  // it leads through a value that cannot have such a field
  kOverlappingPaths = 9,
  kFieldPinnedTwice = 10,
  kChangedId = 11,
  kInvalidId = 12,
  kDocumentTooLarge = 13,
  kForeignResumeToken = 14,  // of another collection
  kNeedsWorker = 15,         // with kAborted: nothing is wrong, but it takes too long for the thread of a loop
  kCostlyPattern = 16,
  kHashedArray = 17,
  kAmbiguousPosition = 18,
  kConflictingOptions = 19,
  kMissingField = 20,
  kUnknownField = 21,
  kNotForViews = 22,
  kMissingIndex = 23,
  kNoPlan = 24,
  kBadGeometry = 25,  // in a document
  kBadLanguage = 26,  // likewise
  kMissingMeta = 27,
  kUnknownTimeZone = 28,
  kIndexEntryTooLarge = 29,  // or a document has too many
  kJavaScript = 30,
  kJavaScriptFilter = 31,
  kSearchStage = 32,
};

// OK stays OK, and kNone changes nothing.
absl::Status WithKind(absl::Status status, ErrorKind kind);
ErrorKind ErrorKindOf(const absl::Status& status);

template <typename... Args>
absl::Status Invalid(ErrorKind kind, Args&&... args) {
  return WithKind(InvalidArgument(std::forward<Args>(args)...), kind);
}

inline absl::Status NeedsWorker() {
  return WithKind(Aborted("this takes longer"), ErrorKind::kNeedsWorker);
}

}  // namespace terrane
