// Internal: the tree of paths of projections and of the stages $project, $addFields and $unset, and how it changes a
// document. First the tree selects fields, then it adds computed ones.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "absl/status/statusor.h"
#include "document/expression/expression.h"
#include "document/limits.h"
#include "document/projection/field_set.h"
#include "document/value.h"

namespace terrane::document {

struct FilterNode;

// A part of the paths, between two dots.
class ProjectionNode {
 public:
  enum class Kind {
    kInner,           // paths end below
    kWhole,           // the field is kept or left out
    kSlice,           // {$slice: ..}: a part of the array
    kMatchedElement,  // "a.$": the element that the filter has matched
    kFirstElement,    // {$elemMatch: ..}: the first element that matches `element`
    kExpression,
  };

  ProjectionNode() = default;
  explicit ProjectionNode(Kind kind) : kind(kind) {}

  std::string name;
  Kind kind = Kind::kInner;
  std::vector<ProjectionNode> children;
  // For kSlice. A negative start counts from the end.
  int64_t start = 0;
  int64_t count = 0;
  std::shared_ptr<FilterNode> element;
  std::optional<Expression> expression;
  // Whether this node or one below is computed, or is the matched element.
  bool adds = false;
  bool matched = false;

  const ProjectionNode* Child(std::string_view wanted) const;
  // `child_name` must be new.
  ProjectionNode& AddChild(std::string_view child_name);

 private:
  struct NameHash : std::hash<std::string_view> {
    using is_transparent = void;
  };
  static uint64_t BitOfSize(std::string_view name) { return uint64_t{1} << (name.size() % 64); }

  uint64_t sizes_ = 0;  // of the children's names, so that most other names need no comparison
  std::unordered_map<std::string, size_t, NameHash, std::equal_to<>> places_;  // of the children, if they are many
};

struct ProjectionTree {
  enum class Mode {
    kKeep,      // only the fields in the tree
    kLeaveOut,  // all other fields
    kAdd,       // all fields; the tree has only computed ones
  };
  ProjectionNode root;
  Mode mode = Mode::kLeaveOut;

  // What the expressions read.
  FieldSet ReadFields() const;
  // Whether an expression reads $$NOW or uses $rand.
  bool depends_on_statement() const;
};

// What the values in a projection can be.
enum class ProjectionStyle {
  kFind,       // 1, 0, $slice, $elemMatch, "a.$", expressions
  kProject,    // $project: 1, 0, expressions
  kAddFields,  // only expressions; numbers are values
};
// `subject` begins the error messages: "projection".
absl::StatusOr<ProjectionTree> ParseProjectionTree(std::string_view bson, ProjectionStyle style,
                                                   std::string_view subject);
// Leaves out the paths.
absl::StatusOr<ProjectionTree> MakeUnsetTree(const std::vector<std::string_view>& paths, std::string_view subject);

// How large a document with computed fields may be, if it is stored or sent. One that is too large already may still change.
inline size_t MostBytesOfResult(std::string_view input) {
  return kMaxDocumentBytes + (input.size() > kMaxDocumentBytes ? input.size() : 0);
}

struct ProjectionOptions {
  size_t most_bytes = 0;                // of a result with computed fields
  std::optional<size_t> matched_index;  // for "a.$"
};
// Sets `out` to the changed document. `evaluation` has begun with `doc`.
absl::Status ApplyProjectionTree(const ProjectionTree& tree, std::string_view doc, const ProjectionOptions& options,
                                 Evaluation* evaluation, std::string* out);

}  // namespace terrane::document
