// What a pipeline needs of its collection, so that the shards can read less. Pure.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "document/pipeline/pipeline.h"
#include "document/projection/field_set.h"

namespace terrane::query {

// The $match stages at the beginning, as one filter.
struct FirstMatches {
  std::string filter;
  size_t steps = 0;
  bool has_expressions = false;  // these can fail, so their stages must still run
};
FirstMatches FirstMatchesOf(const Pipeline& pipeline);

// Of the part for the shards.
struct Needs {
  FirstMatches matches;
  bool streams = true;         // no stage waits for all documents
  int64_t limit = 0;           // so many matches are enough; 0: unknown
  bool ignores_order = false;  // it ends with groups whose contents do not depend on the order
  bool counts = false;         // it needs only the number of matches; see WithCount
  std::string distinct;        // it needs only one match for each value of this field
  int64_t sample = 0;          // it is a $sample of so many documents
};
Needs NeedsOf(const Pipeline& part);

// Whether no stage of a whole pipeline can tell in which order a document has its fields.
bool IgnoresOrderOfFields(const Pipeline& pipeline);

// For a $group by one field that needs only the first document of each group: that field. Otherwise empty.
std::string FieldOfFirsts(const Step& step);
// The same for any accumulators.
std::string FieldOfGroups(const Step& step);

// For a part that counts: gives for one empty document what the part gives for `count` matches.
absl::StatusOr<Pipeline> WithCount(const Pipeline& part, int64_t count);

// A projection that keeps the top-level fields which these steps read, and the score or distance if the documents carry one.
// Empty: they may read all.
std::string ProjectionFor(std::span<const Step> steps, bool keeps_meta);
// The same for given fields.
std::string ProjectionFor(const document::FieldSet& fields);
// The same for the projection of a find. It always keeps `_id`.
std::string ProjectionFor(std::string_view projection);

// The pipeline with such a projection at its end, if there is one.
Pipeline WithOnly(const document::FieldSet& fields, const Pipeline& pipeline);

}  // namespace terrane::query
