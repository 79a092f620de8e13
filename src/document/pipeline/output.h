// $out and $merge, the stages that write the results of a pipeline. The caller of a flow does the writing.
//
// Immutable after Parse, thread-safe, never blocks.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "document/expression/expression.h"
#include "document/pipeline/variables.h"
#include "document/pipeline_target.h"
#include "document/value.h"

namespace terrane::query {

struct Output {
  enum class Matched { kMerge, kReplace, kKeepExisting, kFail, kPipeline };
  enum class NotMatched { kInsert, kDiscard, kFail };

  // `name` is $out or $merge. kInvalidArgument names the option.
  static absl::StatusOr<Output> Parse(std::string_view name, document::ValueView operand);

  // For kPipeline: the stages that update the match of a result, with the values of the variables.
  absl::StatusOr<std::string> UpdateFor(std::string_view result, document::Evaluation* evaluation) const;

  document::PipelineTarget target;
  bool replaces_collection = false;  // $out; the other fields are those of $merge
  std::vector<std::string> on;       // empty: `_id` and the shard key
  Matched when_matched = Matched::kMerge;
  NotMatched when_not_matched = NotMatched::kInsert;
  std::optional<Let> let;
  std::string stages;
};

}  // namespace terrane::query
