// Makes documents of sample rows, without a server. Pure.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "tools/relational/shape.h"

namespace terrane::relational {

struct SampleDocument {
  std::string collection;
  absl::StatusOr<std::string> document;  // the error is that of a problem row
};

// Each sample is a document {TABLE: {COLUMN: VALUE, ...}}. A value is the text that SELECT prints, a number, or JSON.
// kInvalidArgument: a sample names an unknown table or column, lacks its key, or is an embedded row without a parent.
absl::StatusOr<std::vector<SampleDocument>> DocumentsOfSamples(const std::vector<Shape>& shapes,
                                                               const std::vector<std::string>& samples);

}  // namespace terrane::relational
