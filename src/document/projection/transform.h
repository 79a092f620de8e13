// The stages of a pipeline that make one document from one: $project $addFields $set $unset $replaceRoot $replaceWith.
//
// Immutable after Parse, cheap to copy, thread-safe, never blocks.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "document/expression/expression.h"
#include "document/projection/field_set.h"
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
  // The same with another limit of size. `document` must not lie in `out`.
  absl::Status Apply(std::string_view document, size_t most_bytes, Evaluation* evaluation, std::string* out) const;

  // The fields that it needs in order to give the fields `later`, and to fail as it would with all.
  FieldSet Needs(const FieldSet& later) const;
  // The fields that it keeps, leaves out or sets. All for $replaceRoot and $replaceWith.
  const FieldSet& named() const;
  // Whether the other fields stay as they are. Otherwise they go.
  bool passes_others() const;
  // Whether it has expressions, which can fail.
  bool computes() const;

 private:
  std::shared_ptr<const TransformNode> root_;
};

}  // namespace terrane::document
