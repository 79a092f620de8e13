// The stages of Atlas Search and of vector search. Tools try them, and know by the error that they are missing.
#pragma once

#include <string_view>

#include "common/base/error_kind.h"

namespace terrane::query {

// OK for all other names. The message continues the stage's label.
inline absl::Status RefuseSearchStage(std::string_view name) {
  if (name != "$search" && name != "$searchMeta" && name != "$vectorSearch" && name != "$listSearchIndexes")
    return absl::OkStatus();
  return Invalid(ErrorKind::kSearchStage, "is not supported; to search for words, use a text index and $text");
}

}  // namespace terrane::query
