// Reads the file that says what a cutover copies. Errors name the file.
#pragma once

#include <optional>
#include <string>

#include "tools/cutover/mongodb/plan.h"
#include "tools/relational/mapping.h"

namespace terrane::tools {

struct CutoverFile {
  std::optional<cutover::mongodb::Plan> plan;  // otherwise it is a mapping
  relational::Mapping mapping;
};

absl::StatusOr<CutoverFile> ReadCutoverFile(const std::string& file);
absl::StatusOr<relational::Mapping> ReadMapping(const std::string& file);

}  // namespace terrane::tools
