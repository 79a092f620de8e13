// Answers to inserts and bulks have an error for each part that has failed. Pure.
#pragma once

#include <string>
#include <utility>

#include "common/base/status.h"
#include "net/rpc/status.h"

namespace terrane::rpc {

// `part` is a message with the fields `code`, `message` and `detail`, such as a WriteError or a BulkResult.
template <typename Part>
absl::Status StatusOfPart(const Part& part) {
  if (part.code() == 0) return absl::OkStatus();
  absl::Status error(static_cast<absl::StatusCode>(part.code()), part.message());
  return part.has_detail() ? WithDetail(std::move(error), part.detail()) : error;
}

template <typename Part>
void SetStatusOfPart(const absl::Status& status, Part* part) {
  if (status.ok()) return;
  part->set_code(static_cast<int32_t>(status.code()));
  part->set_message(std::string(MessageOf(status)));
  if (auto detail = DetailOf(status)) *part->mutable_detail() = *std::move(detail);
}

}  // namespace terrane::rpc
