// The update operators of arrays: $push, $addToSet, $pop, $pull and $pullAll.
#include <algorithm>
#include <numeric>
#include <set>

#include "document/key_encoding.h"
#include "document/update/update_plan.h"

namespace terrane::document {
namespace {

using Node = UpdateTree::Node;
using Nodes = std::vector<Node>;

struct ValueLess {
  bool operator()(ValueView a, ValueView b) const { return collation.Compare(a, b) < 0; }
  Collation collation;
};

// The value at a path in an element. Unlike in a sort of documents, an array on the way counts as a whole and only its
// indexes lead into it.
ValueView FindInElement(ValueView element, std::string_view path) {
  if (element.type() != Type::kDocument) return {};
  while (!path.empty()) {
    if (!element.IsContainer()) return {};
    const std::optional<ValueView> child = FindDirect(element.AsDocument(), TakePathPart(&path));
    if (!child) return {};
    element = *child;
  }
  return element;
}

std::string SortKeyOf(const ElementOrder& order, ValueView element) {
  std::string key;
  const auto append = [&](ValueView value, bool descending) {
    if (descending) {
      AppendKeyDescending(value, &key);
    } else {
      AppendKey(value, &key);
    }
  };
  if (!order.by_fields) append(element, order.descending);
  for (const SortOrder::Part& part : order.fields.parts()) append(FindInElement(element, part.path), part.descending);
  return key;
}

// Equal elements keep their order.
void SortElements(const ElementOrder& order, Collation collation, UpdateTree* tree, Nodes* elements) {
  std::vector<std::string> keys;
  keys.reserve(elements->size());
  for (const Node& element : *elements) keys.push_back(SortKeyOf(order, collation.Fold(tree->Current(element))));
  std::vector<size_t> places(elements->size());
  std::iota(places.begin(), places.end(), 0);
  std::ranges::stable_sort(places, [&](size_t a, size_t b) { return keys[a] < keys[b]; });
  Nodes sorted;
  sorted.reserve(elements->size());
  for (const size_t place : places) sorted.push_back(std::move((*elements)[place]));
  *elements = std::move(sorted);
}

// Returns whether it has only appended to an array that had elements.
bool Push(const UpdateAction& action, UpdateTree* tree, Nodes* elements) {
  int64_t size = static_cast<int64_t>(elements->size());
  int64_t place = action.position.value_or(size);
  place = std::clamp<int64_t>(place < 0 ? size + std::max(place, -size) : place, 0, size);
  Nodes added;
  for (const Value& value : action.elements) added.push_back({.value = value, .is_set = true});
  elements->insert(elements->begin() + place, added.begin(), added.end());
  if (action.sort) SortElements(*action.sort, action.collation, tree, elements);
  const bool appends = size > 0 && action.position.value_or(INT64_MAX) > size && !action.sort;
  if (!action.slice) return appends;
  size = static_cast<int64_t>(elements->size());
  const int64_t slice = std::clamp(*action.slice, -size, size);
  if (slice >= 0) {
    elements->resize(static_cast<size_t>(slice));
  } else {
    elements->erase(elements->begin(), elements->end() + slice);
  }
  return appends && std::ssize(*elements) == size;
}

void AddToSet(const UpdateAction& action, UpdateTree* tree, Nodes* elements) {
  if (action.elements.size() == 1) {
    const ValueView value = action.elements[0];
    const bool there = std::ranges::any_of(
        *elements, [&](const Node& element) { return action.collation.Compare(tree->Current(element), value) == 0; });
    if (!there) elements->push_back({.value = value});
    return;
  }
  std::set<ValueView, ValueLess> values(ValueLess{action.collation});
  for (const Node& element : *elements) values.insert(tree->Current(element));
  for (const Value& value : action.elements) {
    if (values.insert(value).second) elements->push_back({.value = value});
  }
}

}  // namespace

void ChangeArray(const UpdateAction& action, UpdateTree* tree, Node* array) {
  Nodes& elements = UpdateTree::Elements(array);
  array->is_set = true;
  switch (action.kind) {
    case UpdateAction::Kind::kPush:
      array->is_set = !Push(action, tree, &elements);
      return;
    case UpdateAction::Kind::kAddToSet:
      return AddToSet(action, tree, &elements);
    case UpdateAction::Kind::kPop:
      if (!elements.empty()) elements.erase(action.from_front ? elements.begin() : elements.end() - 1);
      return;
    case UpdateAction::Kind::kPull:
      std::erase_if(elements,
                    [&](const Node& element) { return action.filter->MatchesElement(tree->Current(element)); });
      return;
    case UpdateAction::Kind::kPullAll:
      std::erase_if(elements, [&](const Node& element) {
        return std::binary_search(action.elements.begin(), action.elements.end(), tree->Current(element),
                                  ValueLess{action.collation});
      });
      return;
    default:
      return;
  }
}

}  // namespace terrane::document
