// Checks a new or changed document against the validator and the indexes of its collection.
#pragma once

#include <optional>
#include <string_view>

#include "common/base/clock.h"
#include "shard/core.h"
#include "shard/state/indexes.h"

namespace terrane::shard {

struct DocumentCheck {
  // For a request, with the schema that its copy has now.
  static DocumentCheck Of(const Core& core, const CallState& call, const terrane::v1::Route& route);

  // `old`: what the document replaces. kInvalidArgument with INVALID_DOCUMENT or NOT_INDEXABLE, or the error of a pattern.
  absl::Status Check(std::string_view document, std::optional<std::string_view> old = std::nullopt) const;

  std::shared_ptr<const IndexesOfCopy> schema;  // null: there is none
  bool skips_validator = false;
  const Clock* clock = nullptr;
};

}  // namespace terrane::shard
