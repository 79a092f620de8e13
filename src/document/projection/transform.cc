#include "document/projection/transform.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>
#include <vector>

#include "common/base/mistake.h"
#include "common/base/status.h"
#include "document/limits.h"
#include "document/projection/projection_tree.h"
#include "document/search/meta.h"
#include "document/work_meter.h"

namespace terrane::document {

struct TransformNode {
  std::string stage;
  ProjectionTree tree;
  // $replaceRoot and $replaceWith: the new document. Then the tree is not used.
  std::optional<Expression> root;
  FieldSet read;  // by the expressions
  FieldSet named;
};

namespace {

constexpr std::array<std::string_view, 6> kStages = {"$project", "$addFields",   "$set",
                                                     "$unset",   "$replaceRoot", "$replaceWith"};

absl::StatusOr<ProjectionTree> ParseUnset(ValueView operand) {
  std::vector<std::string_view> paths;
  const auto add = [&paths](ValueView path) {
    if (path.type() != Type::kString) return false;
    paths.push_back(path.AsString());
    return true;
  };
  bool valid = true;
  if (operand.type() == Type::kArray) {
    for (const Field& element : Fields(operand.AsDocument())) valid = valid && add(element.value);
  } else {
    valid = add(operand);
  }
  const Flaw flaw = operand.type() == Type::kArray ? Flaw::kType : Flaw::kForm;
  if (!valid || paths.empty())
    return Mistaken({valid ? Flaw::kEmpty : flaw, "", "$unset"},
                    "stage $unset needs the name of a field, or an array of names");
  return MakeUnsetTree(paths, "stage $unset");
}

// `newRoot` of $replaceRoot, or the whole operand of $replaceWith.
absl::StatusOr<Expression> ParseRoot(std::string_view stage, ValueView operand) {
  if (stage == "$replaceRoot") {
    const std::optional<ValueView> root =
        operand.type() == Type::kDocument ? FindDirect(operand.AsDocument(), "newRoot") : std::nullopt;
    if (!root || ++Fields(operand.AsDocument()).begin() != std::default_sentinel) {
      const Flaw flaw = root ? Flaw::kUnknown : Flaw::kMissing;
      return Mistaken({operand.type() == Type::kDocument ? flaw : Flaw::kForm, "", "$replaceRoot"},
                      "stage $replaceRoot needs an object with the single field 'newRoot'");
    }
    operand = *root;
  }
  absl::StatusOr<Expression> expression = Expression::Parse(operand);
  if (!expression.ok()) return Annotate(expression.status(), StrCat("stage ", stage));
  return expression;
}

}  // namespace

bool Transform::Knows(std::string_view stage) {
  return std::ranges::find(kStages, stage) != kStages.end();
}

absl::StatusOr<Transform> Transform::Parse(std::string_view stage, ValueView operand) {
  if (!Knows(stage)) return InvalidArgument("stage ", stage, " is not supported");
  auto node = std::make_shared<TransformNode>();
  node->stage = std::string(stage);
  Transform transform;
  if (stage.starts_with("$replace")) {
    TERRANE_ASSIGN_OR_RETURN(node->root, ParseRoot(stage, operand));
    node->read.Add(*node->root);
    node->named = FieldSet::All();
  } else {
    if (stage == "$unset") {
      TERRANE_ASSIGN_OR_RETURN(node->tree, ParseUnset(operand));
    } else {
      if (operand.type() != Type::kDocument ||
          (stage == "$project" && Fields(operand.AsDocument()).begin() == std::default_sentinel)) {
        return Mistaken({operand.type() == Type::kDocument ? Flaw::kEmpty : Flaw::kForm, "", node->stage}, "stage ",
                        stage, " needs an object with at least one field");
      }
      const ProjectionStyle style = stage == "$project" ? ProjectionStyle::kProject : ProjectionStyle::kAddFields;
      TERRANE_ASSIGN_OR_RETURN(node->tree, ParseProjectionTree(operand.AsDocument(), style, StrCat("stage ", stage)));
    }
    node->read = node->tree.ReadFields();
    for (const ProjectionNode& field : node->tree.root.children) node->named.AddPath(field.name);
  }
  transform.root_ = std::move(node);
  return transform;
}

absl::StatusOr<std::string> Transform::Apply(std::string_view document, Evaluation* evaluation) const {
  std::string result;
  TERRANE_RETURN_IF_ERROR(Apply(document, MostBytesOfResult(document), evaluation, &result));
  return result;
}

absl::Status Transform::Apply(std::string_view document, size_t most_bytes, Evaluation* evaluation,
                              std::string* out) const {
  WorkMeter::Check();
  evaluation->Begin(document);
  const auto subject = [this] { return StrCat("stage ", root_->stage); };
  if (!root_->root) {
    const absl::Status status = ApplyProjectionTree(root_->tree, document, {.most_bytes = most_bytes}, evaluation, out);
    if (!status.ok()) return Annotate(status, subject());
    SetMeta(MetaOf(document), out);
    return absl::OkStatus();
  }
  const absl::StatusOr<std::optional<ValueView>> root = root_->root->Evaluate(evaluation);
  if (!root.ok()) return Annotate(root.status(), subject());
  if (!*root || (*root)->type() != Type::kDocument) {
    return Mistaken({Flaw::kType, "", root_->stage}, subject(),
                    " needs an object as the new document, but the expression gives ",
                    *root ? TypeName((*root)->type()) : "nothing");
  }
  if ((*root)->bytes().size() > most_bytes) {
    return InvalidArgument(subject(), " would make a document larger than ", most_bytes >> 20, " MiB");
  }
  out->assign((*root)->AsDocument());
  SetMeta(MetaOf(document), out);
  return absl::OkStatus();
}

FieldSet Transform::Needs(const FieldSet& later) const {
  FieldSet needs = root_->read;
  // Also a field that is set anew is needed, because it keeps its place.
  if (passes_others()) return needs.Add(later);
  for (const ProjectionNode& field : root_->tree.root.children) {
    if (field.kind != ProjectionNode::Kind::kExpression && later.Has(field.name)) needs.AddPath(field.name);
  }
  return needs;
}

const FieldSet& Transform::named() const {
  return root_->named;
}

bool Transform::passes_others() const {
  return !root_->root && root_->tree.mode != ProjectionTree::Mode::kKeep;
}

bool Transform::computes() const {
  return root_->root || root_->tree.root.adds;
}

}  // namespace terrane::document
