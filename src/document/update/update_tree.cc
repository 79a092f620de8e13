#include "document/update/update_tree.h"

#include <algorithm>
#include <charconv>

#include "common/base/error_kind.h"
#include "common/base/status.h"
#include "document/bytes.h"
#include "document/limits.h"
#include "document/work_meter.h"

namespace terrane::document {
namespace {

// How many null elements may be added to an array to reach an index.
constexpr size_t kMaxPadding = 100'000;

// Size of the element null at `index`: type, name, and the NUL after it.
size_t NullElementBytes(size_t index) {
  size_t bytes = 3;
  for (; index >= 10; index /= 10) ++bytes;
  return bytes;
}

size_t WrittenBytes(const UpdateTree::Node& node) {
  if (!node.is_taken_apart) return node.value.bytes().size();
  size_t bytes = 5;  // of an empty document
  for (size_t i = 0; i < node.children.size(); ++i) {
    const UpdateTree::Node& child = node.children[i];
    if (child.is_removed) continue;
    bytes += (UpdateTree::IsArray(node) ? NullElementBytes(i) : child.name.size() + 2) + WrittenBytes(child);
  }
  return bytes;
}

void WriteNode(const UpdateTree::Node& node, std::string* out) {
  if (!node.is_taken_apart) {
    out->append(node.value.bytes());
    return;
  }
  size_t start = OpenDocument(out);
  for (size_t i = 0; i < node.children.size(); ++i) {
    const UpdateTree::Node& child = node.children[i];
    if (child.is_removed) continue;
    const auto type = static_cast<uint8_t>(child.value.type());
    UpdateTree::IsArray(node) ? AppendArrayHead(type, i, out) : AppendElementHead(type, child.name, out);
    WriteNode(child, out);
  }
  CloseDocument(start, out);
}

}  // namespace

std::string_view TakePathPart(std::string_view* path) {
  const std::string_view part = path->substr(0, path->find('.'));
  path->remove_prefix(std::min(part.size() + 1, path->size()));
  return part;
}

std::optional<size_t> ParseIndex(std::string_view component) {
  if (component.empty() || component.size() > 9 || (component.size() > 1 && component[0] == '0')) return std::nullopt;
  size_t index = 0;
  auto [end, error] = std::from_chars(component.data(), component.data() + component.size(), index);
  if (error != std::errc() || end != component.data() + component.size()) return std::nullopt;
  return index;
}

UpdateTree::UpdateTree(std::string_view doc) : root_{.value = ValueView(Type::kDocument, doc)} {}

void UpdateTree::TakeApart(Node* node) {
  if (node->is_taken_apart) return;
  for (const Field& field : Fields(node->value.AsDocument())) {
    node->children.push_back({.name = field.name, .value = field.value});
  }
  node->is_taken_apart = true;
}

UpdateTree::Node* UpdateTree::Child(Node* parent, std::string_view name) {
  if (!parent->value.IsContainer()) return nullptr;
  TakeApart(parent);
  if (IsArray(*parent)) {
    const std::optional<size_t> index = ParseIndex(name);
    return index && *index < parent->children.size() ? &parent->children[*index] : nullptr;
  }
  const auto child =
      std::ranges::find_if(parent->children, [&](const Node& node) { return node.name == name && !node.is_removed; });
  return child == parent->children.end() ? nullptr : &*child;
}

std::optional<std::string> UpdateTree::Add(Node* parent, Node child) {
  WorkMeter::Check();
  if (!parent->value.IsContainer()) return StrCat("is of type ", TypeName(parent->value.type()), ", not an object");
  TakeApart(parent);
  if (IsArray(*parent)) {
    const size_t size = parent->children.size();
    const std::optional<size_t> index = ParseIndex(child.name);
    if (!index) return StrCat("is an array and '", child.name, "' no index");
    if (*index > size + kMaxPadding) return StrCat("has only ", size, " elements");
    for (size_t i = size; i < *index; ++i) padding_bytes_ += NullElementBytes(i);
    if (padding_bytes_ > kMaxDocumentBytes) {
      return StrCat("has only ", size, " elements, and filling it up makes the document larger than ",
                    kMaxDocumentBytes, " bytes");
    }
    parent->children.resize(*index);
  }
  parent->children.push_back(std::move(child));
  return std::nullopt;
}

absl::StatusOr<UpdateTree::Node*> UpdateTree::FindOrCreate(std::string_view path, std::string_view op, bool* created) {
  *created = false;
  Node* node = &root_;
  for (std::string_view rest = path; !rest.empty();) {
    const std::string_view so_far = path.substr(0, path.size() - rest.size());
    const std::string_view name = TakePathPart(&rest);
    if (*created) *node = EmptyObject(node->name);
    Node* child = Child(node, name);
    if (child == nullptr) {
      if (const std::optional<std::string> refusal = Add(node, {.name = name})) {
        return Invalid(ErrorKind::kBlockedPath, "cannot ", op, " field '", path, "': '",
                       so_far.substr(0, so_far.size() - 1), "' ", *refusal);
      }
      child = &node->children.back();
      *created = true;
    }
    node = child;
  }
  return node;
}

void UpdateTree::AssignOwned(Node* node, Value value) {
  Assign(node, kept_.emplace_back(std::move(value)).view());
}

std::vector<UpdateTree::Node>& UpdateTree::Elements(Node* array) {
  TakeApart(array);
  return array->children;
}

ValueView UpdateTree::Current(const Node& node) {
  if (!node.is_taken_apart) return node.value;
  return kept_.emplace_back(node.value.type(), BytesOf(node)).view();
}

std::string UpdateTree::BytesOf(const Node& node) {
  std::string bytes;
  WriteNode(node, &bytes);
  return bytes;
}

absl::StatusOr<std::string> UpdateTree::Write() const {
  const size_t bytes = WrittenBytes(root_);
  if (bytes > kMaxDocumentBytes) {
    return Invalid(ErrorKind::kDocumentTooLarge, "after the update: document has ", bytes, " bytes, the limit is ",
                   kMaxDocumentBytes);
  }
  std::string out;
  out.reserve(bytes);
  WriteNode(root_, &out);
  return out;
}

ChildFinder::ChildFinder(UpdateTree::Node* parent, size_t lookups) : parent_(parent) {
  constexpr size_t kFewLookups = 8;
  if (lookups <= kFewLookups || parent->value.type() != Type::kDocument) return;
  UpdateTree::TakeApart(parent);
  places_.emplace();
  for (size_t i = 0; i < parent->children.size(); ++i) {
    if (!parent->children[i].is_removed) places_->emplace(parent->children[i].name, i);
  }
}

UpdateTree::Node* ChildFinder::Find(std::string_view name) const {
  if (!places_) return UpdateTree::Child(parent_, name);
  const auto place = places_->find(name);
  return place == places_->end() ? nullptr : &parent_->children[place->second];
}

}  // namespace terrane::document
