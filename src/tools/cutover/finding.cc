#include "tools/cutover/finding.h"

#include "common/base/status.h"

namespace terrane::cutover {

absl::Status RefuseFindings(std::string_view system, const absl::StatusOr<std::vector<Finding>>& findings,
                            Finding::Level level) {
  TERRANE_RETURN_IF_ERROR(findings.status());
  for (const Finding& finding : *findings) {
    if (finding.level >= level) return FailedPrecondition(system, ": ", finding.text, ". To mend it: ", finding.remedy);
  }
  return absl::OkStatus();
}

}  // namespace terrane::cutover
