// What stands in the way of a cutover. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace terrane::cutover {

struct Finding {
  enum class Level { kNote, kBeforeSwitch, kBeforeRun };
  Level level = Level::kNote;
  std::string text;
  std::string remedy;  // a statement, or what to do; may be empty
};

// kFailedPrecondition with the first finding of this level or a higher one.
absl::Status RefuseFindings(std::string_view system, const absl::StatusOr<std::vector<Finding>>& findings,
                            Finding::Level level);

}  // namespace terrane::cutover
