// The stages of a pipeline that make one document from one: $project $addFields $set $unset $replaceRoot $replaceWith.
//
// Immutable after Parse, cheap to copy, thread-safe, never blocks.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "document/expression/expression.h"
#include "document/value.h"

namespace terrane::document {

struct TransformNode;

class Transform {
 public:
  // Whether this class does the stage: Knows("$set").
  static bool Knows(std::string_view stage);
  // `operand` is the value of the stage: {total: {$add: ["$a", 1]}}. It must be part of a validated document.
  // kInvalidArgument names stage and field.
  static absl::StatusOr<Transform> Parse(std::string_view stage, ValueView operand);

  // Returns the new document. It has at most kMaxDocumentBytes and kMaxNesting levels. Calls evaluation->Begin.
  absl::StatusOr<std::string> Apply(std::string_view document, Evaluation* evaluation) const;

  // The names of the top-level fields that it reads, in alphabetical order. nullopt: it needs the whole document.
  const std::optional<std::vector<std::string>>& fields() const { return fields_; }

 private:
  std::shared_ptr<const TransformNode> root_;
  std::optional<std::vector<std::string>> fields_;
};

}  // namespace terrane::document
