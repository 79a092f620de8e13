// Changes documents as projections and stages say.
#include <algorithm>

#include "absl/container/inlined_vector.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/bytes.h"
#include "document/element_scan.h"
#include "document/expression/expression_node.h"
#include "document/filter/filter_node.h"
#include "document/limits.h"
#include "document/projection/projection_tree.h"

namespace terrane::document {
namespace {

using NodeKind = ProjectionNode::Kind;
using Mode = ProjectionTree::Mode;

void AppendHead(ValueView value, std::string_view name, std::string* out) {
  AppendElementHead(static_cast<uint8_t>(value.type()), name, out);
}

void AppendHead(ValueView value, size_t number, std::string* out) {
  AppendArrayHead(static_cast<uint8_t>(value.type()), number, out);
}

// A projection often names the fields in the order of the documents. `last` is the child that was found before, or null.
const ProjectionNode* ChildAfter(const ProjectionNode& node, const ProjectionNode* last, std::string_view name) {
  const size_t next = last == nullptr ? 0 : static_cast<size_t>(last - node.children.data()) + 1;
  return next < node.children.size() && SameName(node.children[next].name, name) ? &node.children[next]
                                                                                 : node.Child(name);
}

// Keeps or leaves out fields. Cuts arrays for $slice and "a.$".
class Selection {
 public:
  Selection(bool keep, std::optional<size_t> matched_index) : keep_(keep), matched_index_(matched_index) {}

  // As in MongoDB, the search ends when it has found each field to keep, even if the document repeats one later.
  absl::Status Root(const ProjectionNode& root, std::string_view bson, std::string* out) {
    if (!keep_ || root.children.size() > kMostAwaited) return Document(root, bson, out);
    uint64_t awaited = 0;
    for (size_t i = 0; i < root.children.size(); ++i)
      awaited |= root.children[i].kind != NodeKind::kExpression ? uint64_t{1} << i : 0;
    return Document(root, bson, out, awaited);
  }

 private:
  static constexpr size_t kMostAwaited = 63;

  // Bit i of `awaited` stands for child i. With the highest bit, it reads all fields.
  absl::Status Document(const ProjectionNode& node, std::string_view bson, std::string* out,
                        uint64_t awaited = UINT64_MAX) {
    const size_t start = OpenDocument(out);
    std::string_view kept;  // neighbors are copied together
    const ProjectionNode* last = nullptr;
    for (const Field& field : Fields(bson)) {
      if (awaited == 0) break;
      const ProjectionNode* const child = ChildAfter(node, last, field.name);
      if (child != nullptr) {
        last = child;
        awaited &= ~(uint64_t{1} << static_cast<size_t>(child - node.children.data()) % kMostAwaited);
      }
      if (keep_ ? child != nullptr && child->kind == NodeKind::kWhole : child == nullptr) {
        kept = {field.element.data() - kept.size(), kept.size() + field.element.size()};
        continue;
      }
      if (!kept.empty()) out->append(std::exchange(kept, {}));
      if (child != nullptr) TERRANE_RETURN_IF_ERROR(Chosen(*child, field, out));
    }
    out->append(kept);
    CloseDocument(start, out);
    return absl::OkStatus();
  }

  // A field that the tree names.
  absl::Status Chosen(const ProjectionNode& node, const Field& field, std::string* out) {
    const bool is_array = field.value.type() == Type::kArray;
    switch (node.kind) {
      case NodeKind::kSlice:
        if (!is_array) {
          out->append(field.element);
        } else {
          AppendHead(field.value, field.name, out);
          Slice(node, field.value.AsDocument(), out);
        }
        return absl::OkStatus();
      case NodeKind::kMatchedElement:
        if (!is_array || array_found_) {
          out->append(field.element);
          return absl::OkStatus();
        }
        break;
      case NodeKind::kFirstElement:
        if (!keep_) out->append(field.element);  // Addition replaces it, so it keeps its place
        return absl::OkStatus();
      case NodeKind::kWhole:
      case NodeKind::kExpression:
        return absl::OkStatus();  // left out, or added later
      case NodeKind::kInner:
        if (field.value.IsContainer()) break;
        return Scalar(node, field, field.name, out);
    }
    AppendHead(field.value, field.name, out);
    return is_array ? Array(node, field.value.AsDocument(), out) : Document(node, field.value.AsDocument(), out);
  }

  // A value without the fields that the tree names. If computed fields are to be added, they replace it.
  absl::Status Scalar(const ProjectionNode& node, const Field& field, std::string_view name, std::string* out) const {
    if (!keep_) {
      AppendHead(field.value, name, out);
      out->append(field.value.bytes());
    } else if (node.adds) {
      AppendElementHead(static_cast<uint8_t>(Type::kDocument), name, out);
      CloseDocument(OpenDocument(out), out);
    }
    return absl::OkStatus();
  }

  absl::Status Array(const ProjectionNode& node, std::string_view bson, std::string* out) {
    // The first array on the path of "a.$" is cut to the element that the filter has matched.
    const bool cut = node.matched && !array_found_;
    array_found_ |= node.matched;
    if (cut && !matched_index_)
      return InvalidArgument("projection: the filter has matched no element for the path with $");
    const size_t start = OpenDocument(out);
    size_t index = 0;
    size_t place = 0;
    for (const Field& element : Fields(bson)) {
      if (cut && place++ != *matched_index_) continue;
      const size_t before = out->size();
      if (node.kind == NodeKind::kMatchedElement) {
        AppendHead(element.value, index, out);
        out->append(element.value.bytes());
      } else if (element.value.IsContainer()) {
        AppendHead(element.value, index, out);
        const std::string_view inside = element.value.AsDocument();
        TERRANE_RETURN_IF_ERROR(element.value.type() == Type::kArray ? Array(node, inside, out)
                                                                     : Document(node, inside, out));
      } else {
        TERRANE_RETURN_IF_ERROR(Scalar(node, element, std::to_string(index), out));
      }
      if (out->size() > before) ++index;
    }
    CloseDocument(start, out);
    return absl::OkStatus();
  }

  static void Slice(const ProjectionNode& node, std::string_view array, std::string* out) {
    std::vector<ValueView> elements;
    for (const Field& element : Fields(array)) elements.push_back(element.value);
    const auto size = static_cast<int64_t>(elements.size());
    const int64_t begin =
        node.start < 0 ? std::max<int64_t>(size + std::max(node.start, -size), 0) : std::min(node.start, size);
    const int64_t count = std::min(node.count, size - begin);
    const size_t start = OpenDocument(out);
    for (int64_t i = 0; i < count; ++i) {
      const ValueView element = elements[static_cast<size_t>(begin + i)];
      AppendHead(element, static_cast<size_t>(i), out);
      out->append(element.bytes());
    }
    CloseDocument(start, out);
  }

  const bool keep_;
  const std::optional<size_t> matched_index_;
  bool array_found_ = false;
};

// Adds computed fields. A field that is there already keeps its place.
class Addition {
 public:
  Addition(Evaluation* evaluation, size_t most_bytes) : evaluation_(evaluation), most_bytes_(most_bytes) {}

  absl::Status Document(const ProjectionNode& node, std::string_view bson, std::string* out) {
    const size_t start = OpenDocument(out);
    absl::InlinedVector<bool, 32> done(node.children.size());
    for (const Field& field : Fields(bson)) {
      const ProjectionNode* child = node.Child(field.name);
      if (child == nullptr || !child->adds) {
        out->append(field.element);
      } else {
        done[static_cast<size_t>(child - node.children.data())] = true;
        TERRANE_RETURN_IF_ERROR(Child(*child, field.value, out));
      }
    }
    for (size_t i = 0; i < done.size(); ++i) {
      const ProjectionNode& child = node.children[i];
      if (child.adds && !done[i]) TERRANE_RETURN_IF_ERROR(Child(child, std::nullopt, out));
    }
    CloseDocument(start, out);
    return absl::OkStatus();
  }

 private:
  static absl::Status TooDeep() {
    return InvalidArgument("computed fields would make a document with more than ", kMaxNesting, " levels");
  }

  absl::Status Child(const ProjectionNode& node, const std::optional<ValueView>& old, std::string* out) {
    if (node.kind == NodeKind::kInner) {
      const ValueView value = old.value_or(ValueView());
      AppendElementHead(static_cast<uint8_t>(value.type() == Type::kArray ? Type::kArray : Type::kDocument), node.name,
                        out);
      return Inside(node, value, out);
    }
    TERRANE_ASSIGN_OR_RETURN(const std::optional<ValueView> value,
                             node.expression ? node.expression->Evaluate(evaluation_) : FirstElement(node));
    if (!value) return absl::OkStatus();
    if (value->IsContainer() && !expression::HasLevels(value->AsDocument(), kMaxNesting - level_)) return TooDeep();
    AppendHead(*value, node.name, out);
    out->append(value->bytes());
    // The same value can be added to each element of an array.
    if (out->size() <= most_bytes_) return absl::OkStatus();
    return InvalidArgument("field '", node.name, "' would make the document larger than ", most_bytes_ >> 20, " MiB");
  }

  // Adds the fields below the node to a value, or to each element of an array. They replace other values.
  absl::Status Inside(const ProjectionNode& node, ValueView value, std::string* out) {
    if (++level_ > kMaxNesting) return TooDeep();
    static const std::string empty = Builder().Finish();
    const std::string_view bson = value.IsContainer() ? value.AsDocument() : std::string_view(empty);
    absl::Status status = value.type() == Type::kArray ? Array(node, bson, out) : Document(node, bson, out);
    --level_;
    return status;
  }

  absl::Status Array(const ProjectionNode& node, std::string_view bson, std::string* out) {
    const size_t start = OpenDocument(out);
    for (const Field& element : Fields(bson)) {
      const bool is_array = element.value.type() == Type::kArray;
      AppendElementHead(static_cast<uint8_t>(is_array ? Type::kArray : Type::kDocument), element.name, out);
      TERRANE_RETURN_IF_ERROR(Inside(node, element.value, out));
    }
    CloseDocument(start, out);
    return absl::OkStatus();
  }

  // The first element that meets the conditions of $elemMatch, in an array of its own.
  absl::StatusOr<std::optional<ValueView>> FirstElement(const ProjectionNode& node) {
    const std::optional<ValueView> array = FindDirect(evaluation_->document(), node.name);
    if (!array || array->type() != Type::kArray) return std::nullopt;
    const PatternWatch watch;
    const FilterNode& conditions = *node.element->children[0];
    for (const Field& element : Fields(array->AsDocument())) {
      const bool matches = node.element->kind == FilterNode::Kind::kElementMatches
                               ? MatchesValue(conditions, element.value)
                               : element.value.IsContainer() && MatchesDocument(conditions, element.value.AsDocument());
      TERRANE_RETURN_IF_ERROR(watch.status());
      if (matches) return evaluation_->Keep(Value::Array(ArrayBuilder().Add(element.value).Finish()));
    }
    return std::nullopt;
  }

  Evaluation* const evaluation_;
  const size_t most_bytes_;
  int level_ = 1;  // of the container that is being written
};

}  // namespace

absl::Status ApplyProjectionTree(const ProjectionTree& tree, std::string_view doc, const ProjectionOptions& options,
                                 Evaluation* evaluation, std::string* out) {
  constexpr size_t kUsualAddition = 64;
  out->clear();
  std::string selected;
  if (tree.mode != Mode::kAdd) {
    Selection selection(tree.mode == Mode::kKeep, options.matched_index);
    if (!tree.root.adds) return selection.Root(tree.root, doc, out);
    TERRANE_RETURN_IF_ERROR(selection.Root(tree.root, doc, &selected));
    doc = selected;
  }
  out->reserve(doc.size() + kUsualAddition);
  return Addition(evaluation, options.most_bytes).Document(tree.root, doc, out);
}

}  // namespace terrane::document
