// Internal: a document that is being changed. Only the parts that a path leads through are parsed. All others keep
// their bytes.
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "absl/status/statusor.h"
#include "document/value.h"

namespace terrane::document {

class UpdateTree {
 public:
  struct Node {
    std::string_view name;
    ValueView value;               // out of date once the node is taken apart
    bool is_taken_apart = false;   // containers only
    bool is_removed = false;       // counts as missing; never set for elements of arrays
    bool is_set = false;           // as a whole, so its children say nothing about what has changed
    bool selects_several = false;  // $[] or $[x] has matched several of its elements
    std::vector<Node> children;    // in order; elements of arrays get their names when they are written
  };

  // The bytes of `doc` and of all values that are assigned as views must outlive the tree. So must the names of nodes
  // that are added.
  explicit UpdateTree(std::string_view doc);

  Node* root() { return &root_; }
  // Returns the field of an object, or the element of an array if `name` is its index. nullptr: there is none. Valid
  // until a child is added to the parent.
  static Node* Child(Node* parent, std::string_view name);
  // Adds a child that is missing. If an array is too short, it is filled with null. Returns why it cannot be added, to
  // follow the parent's path: "is of type int, not an object". nullopt: it was added.
  std::optional<std::string> Add(Node* parent, Node child);
  // Returns the node at the path, which is created with everything missing before it. A new node is null.
  // kInvalidArgument: the path leads through a value that cannot have such a child.
  absl::StatusOr<Node*> FindOrCreate(std::string_view path, std::string_view op, bool* created);

  static void Assign(Node* node, ValueView value) { *node = Node{.name = node->name, .value = value, .is_set = true}; }
  // The same, but the tree keeps the value.
  void AssignOwned(Node* node, Value value);
  // The elements of an array, for changing them.
  static std::vector<Node>& Elements(Node* array);
  static bool IsArray(const Node& node) { return node.value.type() == Type::kArray; }
  // An object without fields, for adding some.
  static Node EmptyObject(std::string_view name) {
    return {.name = name, .value = ValueView(Type::kDocument, ""), .is_taken_apart = true};
  }
  // Returns the current value. The tree keeps its bytes.
  ValueView Current(const Node& node);
  static std::string BytesOf(const Node& node);

  // kInvalidArgument: it would be larger than a document may be. Many nodes can share one large value.
  absl::StatusOr<std::string> Write() const;

 private:
  friend class ChildFinder;
  static void TakeApart(Node* node);

  std::deque<Value> kept_;
  size_t padding_bytes_ = 0;  // size of the null elements that fill arrays, when they are written
  Node root_;
};

// Finds many children of one parent in a time that grows with their number only.
class ChildFinder {
 public:
  ChildFinder(UpdateTree::Node* parent, size_t lookups);
  // As UpdateTree::Child. Finds no children that were added since this was made.
  UpdateTree::Node* Find(std::string_view name) const;

 private:
  UpdateTree::Node* parent_;
  std::optional<std::unordered_map<std::string_view, size_t>> places_;  // only for many look-ups
};

// Removes the part up to the first dot from the path, with the dot, and returns it.
std::string_view TakePathPart(std::string_view* path);
// The value of an array index. nullopt for everything else, such as "01", "x" and "-1".
std::optional<size_t> ParseIndex(std::string_view component);

}  // namespace terrane::document
