// Parses projections and the stages that are like them.
#include <algorithm>
#include <limits>

#include "common/base/mistake.h"
#include "common/base/status.h"
#include "document/filter/filter_node.h"
#include "document/limits.h"
#include "document/projection/projection_tree.h"
#include "document/reference.h"
#include "document/work_meter.h"

namespace terrane::document {
namespace {

using NodeKind = ProjectionNode::Kind;
using Mode = ProjectionTree::Mode;

std::string_view FirstName(ValueView document) {
  const auto first = Fields(document.AsDocument()).begin();
  return first == std::default_sentinel ? std::string_view() : first->name;
}

class ProjectionParser {
 public:
  ProjectionParser(ProjectionStyle style, std::string_view subject) : style_(style), subject_(subject) {}

  absl::StatusOr<ProjectionTree> Run(std::string_view bson) {
    TERRANE_RETURN_IF_ERROR(ParseFields(bson, ""));
    if (style_ == ProjectionStyle::kAddFields) {
      tree_.mode = Mode::kAdd;
    } else {
      TERRANE_RETURN_IF_ERROR(DecideId());
    }
    return std::move(tree_);
  }

  absl::Status AddLeaf(std::string_view path, ProjectionNode leaf) {
    // The tree gets a level for each component, and its users are recursive.
    if (std::ranges::count(path, '.') >= kMaxNesting)
      return InvalidArgument(subject_, " path '", path.substr(0, 20), "...' is deeper than ", kMaxNesting, " levels");
    ProjectionNode* node = &tree_.root;
    bool is_new = false;
    for (size_t start = 0; start <= path.size();) {
      const size_t dot = std::min(path.find('.', start), path.size());
      const std::string_view component = path.substr(start, dot - start);
      if (component.empty()) return Mistaken(GapInPath(path), subject_, " path '", path, "' has an empty component");
      if (component.starts_with('$') && !IsFieldOfReference(component))
        return Mistaken({Flaw::kDollar, "", "path"}, subject_, ": '", component, "' in '", path, "' is not supported");
      if (node->kind != NodeKind::kInner)
        return Mistaken({Flaw::kConflict, "inner", Rules()}, subject_, " path '", path, "' lies in another one");
      ProjectionNode* child = const_cast<ProjectionNode*>(node->Child(component));
      is_new = child == nullptr;
      if (is_new) child = &node->AddChild(component);
      node->adds |= leaf.adds;
      node->matched |= leaf.matched;
      node = child;
      start = dot + 1;
    }
    if (!is_new)
      return Mistaken({Flaw::kConflict, "outer", Rules()}, subject_, " path '", path,
                      "' is there twice or holds another one");
    leaf.name = node->name;
    *node = std::move(leaf);
    return absl::OkStatus();
  }

  ProjectionTree Take() { return std::move(tree_); }

 private:
  template <typename... Args>
  absl::Status Wrong(std::string_view path, Args&&... args) const {
    return InvalidArgument(subject_, " of field '", path, "'", std::forward<Args>(args)...);
  }

  // The subject of mistakes.
  std::string Rules() const { return style_ == ProjectionStyle::kAddFields ? "$addFields" : "$project"; }

  // `prefix` is the path of the object that holds the fields, with a dot at its end.
  absl::Status ParseFields(std::string_view bson, std::string_view prefix) {
    for (const Field& field : Fields(bson)) {
      const std::string path = StrCat(prefix, field.name);
      const ValueView value = field.value;
      if (style_ != ProjectionStyle::kAddFields && (value.type() == Type::kBool || value.IsNumber())) {
        const bool keep = value.type() == Type::kBool ? value.AsBool() : !Equal(value, Value::Int32(0));
        TERRANE_RETURN_IF_ERROR(ParseFlag(path, keep));
      } else if (HoldsPaths(value)) {
        if (FirstName(value).empty()) return Wrong(path, " needs 1 or 0, not a value of type object");
        TERRANE_RETURN_IF_ERROR(ParseFields(value.AsDocument(), path + "."));
      } else {
        TERRANE_RETURN_IF_ERROR(ParseComputed(path, value));
      }
    }
    return absl::OkStatus();
  }

  // Whether the value is an object with the rest of paths, and no expression.
  bool HoldsPaths(ValueView value) const {
    if (value.type() != Type::kDocument) return false;
    const std::string_view first = FirstName(value);
    if (style_ != ProjectionStyle::kAddFields) return !first.starts_with('$') || IsFieldOfReference(first);
    return !first.starts_with('$') && Fields(value.AsDocument()).begin() != std::default_sentinel;
  }

  absl::Status Decide(std::string_view path, bool keep) {
    if (keep_.value_or(keep) != keep) {
      return WithMistake(Wrong(path, ": fields to keep and to leave out cannot be mixed"),
                         {Flaw::kConflict, keep ? "inclusion" : "exclusion", Rules()});
    }
    keep_ = keep;
    return absl::OkStatus();
  }

  absl::Status ParseFlag(std::string_view path, bool keep) {
    if (path == "_id") {
      if (keep_id_) return InvalidArgument(subject_, " path '_id' is there twice");
      keep_id_ = keep;
      return absl::OkStatus();
    }
    TERRANE_RETURN_IF_ERROR(Decide(path, keep));
    if (style_ != ProjectionStyle::kFind || !path.ends_with(".$"))
      return AddLeaf(path, ProjectionNode(NodeKind::kWhole));
    if (!keep) return Wrong(path, " needs 1");
    if (tree_.root.matched) return Wrong(path, ": only one path can end with $");
    ProjectionNode leaf(NodeKind::kMatchedElement);
    leaf.matched = true;
    return AddLeaf(path.substr(0, path.size() - 2), std::move(leaf));
  }

  absl::Status ParseComputed(std::string_view path, ValueView value) {
    const std::string_view op = value.type() == Type::kDocument ? FirstName(value) : "";
    if (style_ == ProjectionStyle::kFind && op == "$slice") {
      const ValueView operand = *FindDirect(value.AsDocument(), op);
      if (HoldsOnlyNumbers(operand)) return ParseSlice(path, value, operand);
    }
    if (style_ == ProjectionStyle::kFind && op == "$elemMatch") return ParseElemMatch(path, value);
    absl::StatusOr<Expression> expression = Expression::Parse(value);
    if (!expression.ok()) return Annotate(expression.status(), StrCat(subject_, " of field '", path, "'"));
    // A computed `_id` goes with both, and so does $meta.
    const bool is_meta = op == "$meta";
    computes_ = computes_ || !is_meta || style_ != ProjectionStyle::kFind;
    if (path != "_id" && !is_meta && style_ != ProjectionStyle::kAddFields) TERRANE_RETURN_IF_ERROR(Decide(path, true));
    ProjectionNode leaf(NodeKind::kExpression);
    leaf.expression = *std::move(expression);
    leaf.adds = true;
    return AddLeaf(path, std::move(leaf));
  }

  // Otherwise $slice is the operator of expressions, whose first operand is an array.
  static bool HoldsOnlyNumbers(ValueView operand) {
    if (operand.type() != Type::kArray) return operand.IsNumber();
    for (const Field& element : Fields(operand.AsDocument())) {
      if (!element.value.IsNumber()) return false;
    }
    return true;
  }

  // {$slice: count} or {$slice: [start, count]}.
  absl::Status ParseSlice(std::string_view path, ValueView value, ValueView operand) {
    if (++Fields(value.AsDocument()).begin() != std::default_sentinel) return Wrong(path, ": $slice must stand alone");
    ProjectionNode slice(NodeKind::kSlice);
    if (const std::optional<int64_t> count = operand.ToInt64()) {
      slice.start = std::min<int64_t>(*count, 0);
      slice.count = *count < 0 ? std::numeric_limits<int64_t>::max() : *count;
      return AddLeaf(path, std::move(slice));
    }
    std::vector<int64_t> numbers;
    if (operand.type() == Type::kArray) {
      for (const Field& element : Fields(operand.AsDocument())) {
        if (const std::optional<int64_t> number = element.value.ToInt64()) numbers.push_back(*number);
      }
    }
    if (numbers.size() != 2 || numbers[1] < 1) {
      return Wrong(path, ": $slice needs a whole number, or a start and a count greater than 0: [5, 2]");
    }
    slice.start = numbers[0];
    slice.count = numbers[1];
    return AddLeaf(path, std::move(slice));
  }

  absl::Status ParseElemMatch(std::string_view path, ValueView value) {
    if (path.find('.') != path.npos) return Wrong(path, ": $elemMatch needs a field at the top level");
    computes_ = true;
    auto condition = ParseFieldOperators(path, value.AsDocument());
    if (!condition.ok()) return Wrong(path, ": ", MessageOf(condition.status()));
    if ((*condition)->children.size() != 1) return Wrong(path, ": $elemMatch must stand alone");
    ProjectionNode leaf(NodeKind::kFirstElement);
    leaf.element = std::move((*condition)->children[0]);
    leaf.adds = true;
    return AddLeaf(path, std::move(leaf));
  }

  // `_id` is kept unless the projection leaves it out.
  absl::Status DecideId() {
    const ProjectionNode* computed_id = tree_.root.Child("_id");
    if (computed_id != nullptr && keep_id_) {
      return InvalidArgument(subject_, " paths '_id' and one inside of it collide");
    }

    const bool keep = keep_ ? *keep_ : computes_ || keep_id_.value_or(false);
    tree_.mode = keep ? Mode::kKeep : Mode::kLeaveOut;
    if (keep_id_.value_or(true) != keep || computed_id != nullptr) return absl::OkStatus();
    tree_.root.AddChild("_id").kind = NodeKind::kWhole;
    return absl::OkStatus();
  }

  const ProjectionStyle style_;
  const std::string_view subject_;
  ProjectionTree tree_;
  std::optional<bool> keep_;
  std::optional<bool> keep_id_;
  bool computes_ = false;  // then it keeps fields, unless a 0 says otherwise
};

// Calls `visit` for every expression below the node.
template <typename Visit>
void ForEachExpression(const ProjectionNode& node, Visit visit) {
  if (node.expression) visit(*node.expression);
  for (const ProjectionNode& child : node.children) ForEachExpression(child, visit);
}

}  // namespace

const ProjectionNode* ProjectionNode::Child(std::string_view wanted) const {
  if ((sizes_ & BitOfSize(wanted)) == 0) return nullptr;
  if (!places_.empty()) {
    const auto place = places_.find(wanted);
    return place == places_.end() ? nullptr : &children[place->second];
  }
  const auto child = std::ranges::find(children, wanted, &ProjectionNode::name);
  return child == children.end() ? nullptr : &*child;
}

ProjectionNode& ProjectionNode::AddChild(std::string_view child_name) {
  WorkMeter::Check();
  constexpr size_t kFew = 16;
  ProjectionNode& child = children.emplace_back();
  child.name = std::string(child_name);
  sizes_ |= BitOfSize(child_name);
  if (children.size() < kFew) return child;
  for (size_t i = places_.size(); i < children.size(); ++i) places_.emplace(children[i].name, i);
  return child;
}

FieldSet ProjectionTree::ReadFields() const {
  FieldSet fields;
  ForEachExpression(root, [&](const Expression& expression) { fields.Add(expression); });
  return fields;
}

bool ProjectionTree::depends_on_statement() const {
  bool depends = false;
  ForEachExpression(root, [&](const Expression& expression) { depends |= expression.depends_on_statement(); });
  return depends;
}

absl::StatusOr<ProjectionTree> ParseProjectionTree(std::string_view bson, ProjectionStyle style,
                                                   std::string_view subject) {
  return ProjectionParser(style, subject).Run(bson);
}

absl::StatusOr<ProjectionTree> MakeUnsetTree(const std::vector<std::string_view>& paths, std::string_view subject) {
  ProjectionParser parser(ProjectionStyle::kProject, subject);
  for (const std::string_view path : paths) {
    TERRANE_RETURN_IF_ERROR(parser.AddLeaf(path, ProjectionNode(NodeKind::kWhole)));
  }
  return parser.Take();
}

}  // namespace terrane::document
