#include "common/base/status.h"

#include "common/base/utf8.h"

namespace terrane {

absl::Status StatusWithText(absl::StatusCode code, std::string message) {
  return {code, EscapeBrokenUtf8(std::move(message))};
}

absl::Status Annotate(const absl::Status& status, std::string_view context) {
  if (status.ok()) return status;
  absl::Status annotated = MakeStatus(status.code(), context, ": ", MessageOf(status));
  status.ForEachPayload(
      [&annotated](absl::string_view url, const absl::Cord& payload) { annotated.SetPayload(url, payload); });
  return annotated;
}

}  // namespace terrane
