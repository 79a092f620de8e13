// Errors between modules are absl::Status. The code tells the caller what to do next:
//   kUnavailable         repeat the same call after a pause; it had no effect, or may be repeated
//   kAborted             the state has changed: read it again, then decide
//   kFailedPrecondition  do not repeat; something else must be changed first
//   kInvalidArgument     the request is wrong; the message names the field and what was expected
//   kDataLoss            data on disk or from the network is damaged; the message names file and place
//   kInternal            a bug in Terrane
//   kNotFound, kAlreadyExists, kOutOfRange, kResourceExhausted, kDeadlineExceeded, kCancelled: as their names say
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/strings.h"

namespace terrane {

// The message of a status; valid as long as the status.
inline std::string_view MessageOf(const absl::Status& status) {
  return FromAbsl(status.message());
}

// Bytes of the message that are not UTF-8 are written as \xc3. Messages quote names and texts of documents, and a protobuf
// message or log entry with such a byte in a string could not be parsed.
absl::Status StatusWithText(absl::StatusCode code, std::string message);

// The same with StrCat(args...) as the message.
template <typename... Args>
absl::Status MakeStatus(absl::StatusCode code, Args&&... args) {
  return StatusWithText(code, StrCat(std::forward<Args>(args)...));
}

template <typename... Args>
absl::Status InvalidArgument(Args&&... args) {
  return MakeStatus(absl::StatusCode::kInvalidArgument, std::forward<Args>(args)...);
}
template <typename... Args>
absl::Status NotFound(Args&&... args) {
  return MakeStatus(absl::StatusCode::kNotFound, std::forward<Args>(args)...);
}
template <typename... Args>
absl::Status FailedPrecondition(Args&&... args) {
  return MakeStatus(absl::StatusCode::kFailedPrecondition, std::forward<Args>(args)...);
}
template <typename... Args>
absl::Status Unavailable(Args&&... args) {
  return MakeStatus(absl::StatusCode::kUnavailable, std::forward<Args>(args)...);
}
template <typename... Args>
absl::Status Aborted(Args&&... args) {
  return MakeStatus(absl::StatusCode::kAborted, std::forward<Args>(args)...);
}
template <typename... Args>
absl::Status DataLoss(Args&&... args) {
  return MakeStatus(absl::StatusCode::kDataLoss, std::forward<Args>(args)...);
}
template <typename... Args>
absl::Status Internal(Args&&... args) {
  return MakeStatus(absl::StatusCode::kInternal, std::forward<Args>(args)...);
}

// Adds context before the message: "while opening range 17: <message>". OK stays OK. Payloads are kept.
absl::Status Annotate(const absl::Status& status, std::string_view context);

}  // namespace terrane

#define TERRANE_STATUS_CONCAT_INNER(a, b) a##b
#define TERRANE_STATUS_CONCAT(a, b) TERRANE_STATUS_CONCAT_INNER(a, b)

#define TERRANE_RETURN_IF_ERROR(expr)                                                      \
  do {                                                                                     \
    if (absl::Status terrane_status = (expr); !terrane_status.ok()) return terrane_status; \
  } while (false)

#define TERRANE_ASSIGN_OR_RETURN(lhs, expr) \
  TERRANE_ASSIGN_OR_RETURN_IMPL(TERRANE_STATUS_CONCAT(terrane_or_, __LINE__), lhs, expr)
#define TERRANE_ASSIGN_OR_RETURN_IMPL(var, lhs, expr) \
  auto var = (expr);                                  \
  if (!var.ok()) return std::move(var).status();      \
  lhs = *std::move(var)
