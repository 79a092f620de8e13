#include "document/projection.h"

#include <algorithm>

#include "common/base/status.h"
#include "common/base/strings.h"
#include "document/expression/expression.h"
#include "document/filter.h"
#include "document/filter/filter_node.h"
#include "document/projection/projection_tree.h"
#include "document/search/meta.h"
#include "document/validate.h"
#include "document/work_meter.h"

namespace terrane::document {

absl::StatusOr<Projection> Projection::Parse(std::string_view bson, const Collation* collation) {
  return Metered([&]() -> absl::StatusOr<Projection> {
    TERRANE_RETURN_IF_ERROR(Annotate(ValidateStructure(bson), "projection"));
    TERRANE_ASSIGN_OR_RETURN(ProjectionTree tree, ParseProjectionTree(bson, ProjectionStyle::kFind, "projection"));
    for (const ProjectionNode& field : tree.root.children) {
      if (collation != nullptr && field.element != nullptr) ApplyCollation(*collation, field.element.get());
    }
    Projection projection;
    projection.uses_meta_ = MetaUsedBy(bson).any();
    if (!tree.root.children.empty()) projection.tree_ = std::make_shared<const ProjectionTree>(std::move(tree));
    return projection;
  });
}

absl::Status Projection::CheckFilter(const Filter& filter) const {
  if (!uses_match()) return absl::OkStatus();
  std::string path;
  for (const ProjectionNode* node = &tree_->root; !node->children.empty();) {
    node = &*std::ranges::find_if(node->children, &ProjectionNode::matched);
    StrAppend(&path, node->name, ".");
  }
  const std::string field = path.substr(0, path.find('.'));
  if (filter.MayMatchElement(field)) return absl::OkStatus();
  return InvalidArgument("projection of field '", path, "$': the filter has no condition on '", field,
                         "' that matches an element");
}

bool Projection::depends_on_statement() const {
  return tree_ != nullptr && tree_->depends_on_statement();
}

absl::StatusOr<std::string> Projection::ApplyWithIndex(std::string_view doc, std::optional<size_t> matched_index,
                                                       Evaluation* evaluation) const {
  return Metered([&]() -> absl::StatusOr<std::string> {
    evaluation->Begin(doc);
    if (keeps_everything()) return std::string(doc);
    constexpr size_t kUsualResultBytes = 127;
    std::string result;
    result.reserve(std::min(doc.size(), kUsualResultBytes));
    const ProjectionOptions options{.most_bytes = MostBytesOfResult(doc), .matched_index = matched_index};
    TERRANE_RETURN_IF_ERROR(ApplyProjectionTree(*tree_, doc, options, evaluation, &result));
    return result;
  });
}

bool Projection::uses_match() const {
  return tree_ != nullptr && tree_->root.matched;
}

}  // namespace terrane::document
