// Errors of calls that got no answer. Their messages are those of net/rpc/status.h, which recognizes them.
#pragma once

#include <string_view>

#include "absl/status/status.h"
#include "common/base/status.h"

namespace terrane::frames {

inline constexpr std::string_view kCannotConnect = "cannot connect";
inline constexpr std::string_view kNoAnswer = "no answer in time";
inline constexpr std::string_view kBroken = "the connection broke";

// The request was not begun.
inline absl::Status Refused() {
  return Unavailable(kCannotConnect, ": the server is shutting down");
}
inline absl::Status NoAnswer() {
  return MakeStatus(absl::StatusCode::kDeadlineExceeded, kNoAnswer);
}
// The request may have been carried out.
inline absl::Status Broken() {
  return Unavailable(kBroken);
}

inline bool IsBroken(const absl::Status& status) {
  return absl::IsUnavailable(status) && MessageOf(status) == kBroken;
}

}  // namespace terrane::frames
