// Applies the actions of an update in one pass over the tree of their paths. Several nodes of that tree can stand for
// the same place in a document: a.$[], a.$[x] and a.$[y] for one element, or a.$ and a.0. They are then followed
// together, which also finds the conflicts that depend on the document.
#include <algorithm>
#include <span>
#include <unordered_map>

#include "common/base/error_kind.h"
#include "common/base/status.h"
#include "document/update/update_plan.h"
#include "document/work_meter.h"

namespace terrane::document {
namespace {

using Node = UpdateTree::Node;

// A place in the document, for messages.
struct Place {
  const Place* parent = nullptr;  // nullptr: the document itself
  std::string_view name;
  std::optional<size_t> index = std::nullopt;  // of an element that was selected, instead of the name
  bool is_element = false;                     // of an array
};

bool LiesInArray(const Place& place) {
  return place.is_element || (place.parent != nullptr && LiesInArray(*place.parent));
}

std::string PlaceText(const Place& place) {
  if (place.parent == nullptr) return "";
  std::string text = PlaceText(*place.parent);
  if (!text.empty()) text += '.';
  return place.index ? text + std::to_string(*place.index) : text.append(place.name);
}

// A node of the tree of paths, and its name in the document.
struct Step {
  std::string_view name;
  const PathNode* path;
};
using Steps = std::span<const Step>;

// The path of an action as far as `place` in the document, then as it is written in the update.
std::string FullPath(const Place& place, const PathNode& path) {
  std::string_view rest = PathBelow(path);
  for (const Place* part = &place; part->parent != nullptr; part = part->parent) TakePathPart(&rest);
  std::string text = PlaceText(place);
  if (!text.empty() && !rest.empty()) text += '.';
  return text.append(rest);
}

absl::Status Refuse(const Place& place, const PathNode& path, std::string_view why) {
  const PathNode* leaf = &path;
  while (leaf->action == nullptr) leaf = leaf->children.begin()->second.get();
  return InvalidArgument("cannot ", leaf->action->op, " field '", FullPath(place, path), "': ", why);
}

// Only one action can change a place, and then nothing inside of it.
absl::Status CheckOverlap(Steps steps, const Place& place) {
  if (steps.size() == 1) return absl::OkStatus();
  const PathNode& first = *steps[0].path;
  const bool alike = std::ranges::all_of(steps, [&](const Step& step) {
    return step.path->action == nullptr && step.path->selects_elements == first.selects_elements;
  });
  if (alike) return absl::OkStatus();
  const auto inner = std::ranges::find_if(steps, [](const Step& step) { return step.path->action == nullptr; });
  return PathConflict(FullPath(place, inner == steps.end() ? first : *inner->path), PlaceText(place));
}

class UpdateWalk {
 public:
  UpdateWalk(const UpdateSetting& setting, UpdateTree* tree)
      : setting_(setting), tree_(tree), matched_name_(setting.matched ? std::to_string(*setting.matched) : "") {}

  // Notes the values that $rename moves, and removes them.
  absl::Status TakeSources(const PathNode& path, const Place& place, Node* node) {
    const ChildFinder finder(node, path.children.size());
    for (const auto& [name, below] : path.children) {
      Node* child = below->leads_to_source ? finder.Find(name) : nullptr;
      if (child == nullptr) continue;
      const Place at{.parent = &place, .name = name, .is_element = UpdateTree::IsArray(*node)};
      if (!below->is_source) {
        TERRANE_RETURN_IF_ERROR(TakeSources(*below, at, child));
        continue;
      }
      const UpdateAction& action = *below->action;
      if (LiesInArray(at)) {
        return InvalidArgument("cannot $rename field '", action.path, "': '", action.source, "' lies in an array");
      }
      renamed_.emplace(&action, tree_->Current(*child));
      child->is_removed = true;
    }
    return absl::OkStatus();
  }

  // Changes a node that is there.
  absl::Status Visit(Steps steps, const Place& place, Node* node) {
    WorkMeter::Check();
    TERRANE_RETURN_IF_ERROR(CheckOverlap(steps, place));
    const PathNode& path = *steps[0].path;
    if (path.action != nullptr) return Change(path, place, node);
    return path.selects_elements ? VisitElements(steps, place, node) : VisitFields(steps, place, node);
  }

 private:
  // $setOnInsert does nothing without an insert, and $rename nothing without a value.
  bool IsActive(const UpdateAction& action) const {
    if (action.kind == UpdateAction::Kind::kSetOnInsert) return setting_.insert;
    return action.kind != UpdateAction::Kind::kRename || renamed_.contains(&action);
  }

  absl::Status Change(const PathNode& path, const Place& place, Node* node) {
    const UpdateAction& action = *path.action;
    // The source of a $rename has gone, so this is a later field with its name.
    if (path.is_source || !IsActive(action)) return absl::OkStatus();
    if (action.kind == UpdateAction::Kind::kRename) return Rename(path, place, node);
    if (action.kind != UpdateAction::Kind::kUnset) {
      const absl::Status status = ChangeValue(action, setting_, tree_, node);
      return status.ok() ? status : WithKind(Refuse(place, path, MessageOf(status)), ErrorKindOf(status));
    }
    if (place.is_element) {
      UpdateTree::Assign(node, ValueView());
    } else {
      node->is_removed = true;
    }
    return absl::OkStatus();
  }

  absl::Status Rename(const PathNode& path, const Place& place, Node* node) {
    if (LiesInArray(place)) return Refuse(place, path, StrCat("'", path.action->path, "' lies in an array"));
    UpdateTree::Assign(node, renamed_.at(path.action));
    return absl::OkStatus();
  }

  // Sets the value of a missing field. Returns false if all actions leave it missing.
  absl::StatusOr<bool> Make(Steps steps, const Place& place, Node* node) {
    TERRANE_RETURN_IF_ERROR(CheckOverlap(steps, place));
    const PathNode& path = *steps[0].path;
    if (path.action != nullptr) {
      if (path.is_source || !IsActive(*path.action)) return false;
      if (path.action->kind != UpdateAction::Kind::kRename) {
        return MakeValue(*path.action, setting_, tree_, node);
      }
      TERRANE_RETURN_IF_ERROR(Rename(path, place, node));
      return true;
    }
    if (path.selects_elements) return Refuse(place, path, StrCat("there is no array '", PlaceText(place), "'"));
    *node = UpdateTree::EmptyObject(node->name);
    TERRANE_RETURN_IF_ERROR(VisitFields(steps, place, node));
    return !node->children.empty();
  }

  absl::Status VisitFields(Steps steps, const Place& place, Node* node) {
    TERRANE_ASSIGN_OR_RETURN(const std::vector<Step> inner, InnerSteps(steps, place, *node));
    const ChildFinder finder(node, inner.size());
    for (size_t begin = 0, end = 0; begin < inner.size(); begin = end) {
      while (end < inner.size() && inner[end].name == inner[begin].name) ++end;
      const Steps same = Steps(inner).subspan(begin, end - begin);
      const Place at{.parent = &place, .name = same[0].name, .is_element = UpdateTree::IsArray(*node)};
      if (Node* child = finder.Find(at.name)) {
        TERRANE_RETURN_IF_ERROR(Visit(same, at, child));
        continue;
      }
      Node added{.name = at.name};
      TERRANE_ASSIGN_OR_RETURN(const bool made, Make(same, at, &added));
      if (!made) continue;
      if (const std::optional<std::string> refusal = tree_->Add(node, std::move(added))) {
        return WithKind(Refuse(at, *same[0].path, StrCat("'", PlaceText(place), "' ", *refusal)),
                        ErrorKind::kBlockedPath);
      }
    }
    return absl::OkStatus();
  }

  // The next steps, with $ replaced by the index, in the order of their names.
  absl::StatusOr<std::vector<Step>> InnerSteps(Steps steps, const Place& place, const Node& node) const {
    std::vector<Step> inner;
    bool in_order = steps.size() == 1;
    for (const Step& step : steps) {
      for (const auto& [name, path] : step.path->children) {
        inner.push_back({.name = name, .path = path.get()});
        if (name != "$") continue;
        if (!setting_.matched) return Refuse(place, *path, "the filter has found no element of an array for '$'");
        if (!UpdateTree::IsArray(node)) return Refuse(place, *path, NoArray(place, node));
        inner.back().name = matched_name_;
        in_order = false;
      }
    }
    if (!in_order) std::ranges::stable_sort(inner, PathPartLess(), &Step::name);
    return inner;
  }

  absl::Status VisitElements(Steps steps, const Place& place, Node* node) {
    if (!UpdateTree::IsArray(*node)) return Refuse(place, *steps[0].path, NoArray(place, *node));
    std::vector<Step> inner, matching;
    for (const Step& step : steps) {
      for (const auto& [name, path] : step.path->children) inner.push_back({.name = name, .path = path.get()});
    }
    std::vector<Node>& elements = UpdateTree::Elements(node);
    size_t selected = 0;
    for (size_t i = 0; i < elements.size(); ++i) {
      // All filters see the element as it was before the update.
      const ValueView value = tree_->Current(elements[i]);
      matching.clear();
      std::ranges::copy_if(inner, std::back_inserter(matching), [&](const Step& step) {
        return step.path->filter == nullptr || step.path->filter->Matches(value);
      });
      const Place at{.parent = &place, .name = {}, .index = i, .is_element = true};
      if (matching.empty()) continue;
      node->selects_several = ++selected > 1;
      TERRANE_RETURN_IF_ERROR(Visit(matching, at, &elements[i]));
    }
    return absl::OkStatus();
  }

  static std::string NoArray(const Place& place, const Node& node) {
    return StrCat("'", PlaceText(place), "' is of type ", TypeName(node.value.type()), ", not an array");
  }

  const UpdateSetting& setting_;
  UpdateTree* tree_;
  const std::string matched_name_;
  std::unordered_map<const UpdateAction*, ValueView> renamed_;
};

}  // namespace

absl::Status ApplyActions(const UpdatePlan& plan, const UpdateSetting& setting, UpdateTree* tree) {
  for (const UpdateAction& action : plan.actions) {
    if (!setting.insert && action.kind == UpdateAction::Kind::kSet && action.path.starts_with('$'))
      TERRANE_RETURN_IF_ERROR(CheckUpdatePath(action.op, action.path, /*positional=*/false));
  }
  const Place document;
  UpdateWalk walk(setting, tree);
  if (plan.root.leads_to_source) TERRANE_RETURN_IF_ERROR(walk.TakeSources(plan.root, document, tree->root()));
  const Step all{.name = {}, .path = &plan.root};
  return walk.Visit(Steps(&all, 1), document, tree->root());
}

}  // namespace terrane::document
