// Compares rows and documents. Writes nothing.
#pragma once

#include "tools/cutover/differences.h"
#include "tools/cutover/mysql/pass.h"

namespace terrane::cutover {

absl::StatusOr<Differences> CompareCollection(Sides sides, size_t collection, const ComparisonOptions& options);

}  // namespace terrane::cutover
