// Internal: the paths of an update as a tree, so that one pass over a document applies all actions.
//
// Parts of a path that stand for elements of an array: $ (the one that met the filter), $[] (all) and $[name] (those
// that match the array filter with this name).
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "document/collation.h"
#include "document/filter.h"
#include "document/value.h"

namespace terrane::document {

struct UpdateAction;

// Selects the elements that $[name] stands for.
class ArrayFilter {
 public:
  // `bson` is a filter in which every path begins with the name: {x: {$gt: 5}} or {"x.sku": "a", "x.count": 3}.
  // kInvalidArgument: there is no name or more than one, or it is not a lower-case letter with letters and digits.
  static absl::StatusOr<ArrayFilter> Parse(std::string_view bson, Collation collation);

  const std::string& name() const { return name_; }
  bool Matches(ValueView element) const;

 private:
  std::string name_;
  Filter filter_;
};

// Orders the parts of paths: numbers come first, by value.
struct PathPartLess {
  bool operator()(std::string_view a, std::string_view b) const;
};

struct PathNode {
  // The action whose path ends here. Then there are no children.
  const UpdateAction* action = nullptr;
  bool is_source = false;               // $rename takes the value from here
  bool leads_to_source = false;         // this node or one below it is a source
  bool selects_elements = false;        // all children are $[] or $[name]
  const ArrayFilter* filter = nullptr;  // which elements a child of such a node changes; nullptr: all
  std::map<std::string_view, std::unique_ptr<PathNode>, PathPartLess> children;
};

// kInvalidArgument: a part is empty, or the first begins with $. With `positional`, $, $[] and $[name] are allowed
// after the first part, but $ only once and before the others.
absl::Status CheckUpdatePath(std::string_view op, std::string_view path, bool positional);

using ArrayFilters = std::map<std::string, ArrayFilter, std::less<>>;  // by name

// Puts the paths of all actions into the tree, which refers to the actions and filters. kInvalidArgument: a path is
// there twice or lies in another one ("updating the path 'a.b' would create a conflict at 'a'"), or an array filter is
// missing or not used.
absl::Status BuildPaths(const std::vector<UpdateAction>& actions, const ArrayFilters& filters, PathNode* root);

// The path of an action at the node or below it.
std::string_view PathBelow(const PathNode& node);

absl::Status PathConflict(std::string_view inner, std::string_view outer);

}  // namespace terrane::document
