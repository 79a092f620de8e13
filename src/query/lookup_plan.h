// Internal: a parsed $lookup, and what it searches for one document.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "document/expression/expression.h"
#include "document/value.h"
#include "query/pipeline.h"
#include "query/source.h"
#include "query/variables.h"

namespace terrane::query {

// The filter for documents that have one of the keys at the path.
std::string FilterOfKeys(std::string_view path, const std::vector<document::Value>& keys);

struct LookupSearch {
  // A matching document has one of these at LookupPlan::key_path. nullopt: any document may match.
  std::optional<std::vector<document::Value>> keys;
  // The variables as an object. Empty if the pipeline uses none.
  std::string variables;
};

struct LookupPlan final : SourcePlan {
  std::unique_ptr<Source> MakeSource(const Step& step, FlowState* state, std::unique_ptr<Source> input) const override;

  absl::StatusOr<LookupSearch> SearchFor(std::string_view document, document::Evaluation* evaluation) const;
  // The pipeline whose results are joined.
  absl::StatusOr<Pipeline> PipelineFor(const LookupSearch& search) const;
  // A pipeline that gives all documents which searches for these keys need. nullopt: those that any search needs.
  absl::StatusOr<Pipeline> CandidatesFor(const std::optional<std::vector<document::Value>>& keys,
                                         std::optional<int64_t> limit) const;
  // Whether the shards may send far fewer documents for a search than it has candidates.
  bool IsSelective() const;

  std::string from;
  std::string local_path;  // empty: there is no localField
  // foreignField, or a path that the first $match compares with a variable. Empty: searches have no keys.
  std::string key_path;
  std::optional<document::Expression> key;  // for such a $match: what the path is compared with, from the variables
  bool key_is_list = false;                 // that comparison is $in
  std::optional<Let> let;                   // set if the pipeline uses variables
  std::string stages_bson;
  Pipeline pipeline;       // with `let`, it can be inspected but not run
  bool is_random = false;  // equal searches can have different results
  int64_t now_ms = 0;
};

}  // namespace terrane::query
