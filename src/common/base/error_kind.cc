#include "common/base/error_kind.h"

#include <string>

#include "absl/strings/cord.h"

namespace terrane {
namespace {

constexpr const char* kKindPayload = "terrane/kind";

}  // namespace

absl::Status WithKind(absl::Status status, ErrorKind kind) {
  if (kind != ErrorKind::kNone) status.SetPayload(kKindPayload, absl::Cord(std::string(1, static_cast<char>(kind))));
  return status;
}

ErrorKind ErrorKindOf(const absl::Status& status) {
  const auto payload = status.GetPayload(kKindPayload);
  return payload && payload->size() == 1 ? static_cast<ErrorKind>((*payload)[0]) : ErrorKind::kNone;
}

}  // namespace terrane
