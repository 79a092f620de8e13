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
#include "document/pipeline/pipeline.h"
#include "document/pipeline/source.h"
#include "document/pipeline/variables.h"
#include "document/value.h"

namespace terrane::query {

// The filter for documents that have one of the keys at the path.
std::string FilterOfKeys(std::string_view path, const std::vector<document::Value>& keys);

// A field of the other collection that each match has in common with the document.
struct LookupKey {
  std::string path;
  // What a $match compares it with, from the variables. nullopt: it is foreignField.
  std::optional<document::Expression> value;
  bool is_list = false;  // that comparison is $in
};

// For each key of a plan: a matching document has one of these at its path. nullopt: it may have any.
using KeyValues = std::vector<std::optional<std::vector<document::Value>>>;

struct LookupSearch {
  KeyValues keys;
  // The variables as an object. Empty if the pipeline uses none.
  std::string variables;
};

struct LookupPlan final : SourcePlan {
  std::unique_ptr<Source> MakeSource(const Step& step, FlowState* state, std::unique_ptr<Source> input) const override;
  document::FieldSet Needs(document::FieldSet later) const override;

  absl::StatusOr<LookupSearch> SearchFor(std::string_view document, document::Evaluation* evaluation) const;
  // The pipeline whose results are joined, over the collection or over the candidates.
  absl::StatusOr<Pipeline> OverCollection(const LookupSearch& search) const;
  absl::StatusOr<Pipeline> OverCandidates(const LookupSearch& search) const;
  // A pipeline that gives all documents which searches for these values need. `values` may be empty.
  absl::StatusOr<Pipeline> CandidatesFor(const KeyValues& values, std::optional<int64_t> limit) const;
  // Whether all searches have the same candidates.
  bool has_fixed_candidates() const { return keys.empty() || common; }
  // Whether the shards may send far fewer documents for a search than it has candidates.
  bool IsSelective() const;

  std::string from;
  std::string local_path;  // empty: there is no localField. Otherwise the first key is foreignField
  std::vector<LookupKey> keys;
  std::optional<Let> let;  // set if the pipeline uses variables
  std::string stages_bson;
  Pipeline pipeline;  // with `let`, it can be inspected but not run
  // The first stages, if they use no variable and do more than filter. Then their results are the candidates, to which the
  // keys refer.
  std::optional<Pipeline> common;
  std::string stages_over_candidates;
  document::FieldSet fields_of_candidates = document::FieldSet::All();  // that the searches need
  bool is_random = false;                                               // equal searches can have different results
  int64_t now_ms = 0;
};

}  // namespace terrane::query
