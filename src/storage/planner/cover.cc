#include "storage/planner/cover.h"

#include <algorithm>

#include "absl/container/inlined_vector.h"
#include "document/bytes.h"
#include "document/filter/filter_node.h"
#include "document/index/long_values.h"
#include "storage/planner/intervals.h"

namespace terrane::search {
namespace {

// More than an index has.
constexpr size_t kMostCoveredPaths = 32;

bool AddReadPath(const std::string& path, std::vector<std::string>* paths) {
  if (std::ranges::find(*paths, path) == paths->end()) paths->push_back(path);
  return paths->size() <= kMostCoveredPaths;
}

bool AddReadPaths(const std::optional<std::vector<std::string>>& more, std::vector<std::string>* paths) {
  return more && std::ranges::all_of(*more, [paths](const std::string& path) { return AddReadPath(path, paths); });
}

bool AddReadPaths(const document::FilterNode& node, std::vector<std::string>* paths) {
  using enum document::FilterNode::Kind;
  if (node.is_logical())
    return std::ranges::all_of(node.children, [paths](const auto& child) { return AddReadPaths(*child, paths); });
  // $rand takes its seed from the whole document.
  if (node.expression) return !node.expression->uses_random() && AddReadPaths(node.expression->fields(), paths);
  const bool reads_more = node.kind == kSchema || node.kind == kProperty || node.kind == kText || node.kind == kNear ||
                          node.kind == kRegion;
  return !reads_more && AddReadPath(node.path, paths);
}

}  // namespace

std::optional<std::vector<std::string>> PathsReadBy(const Query& query) {
  std::vector<std::string> paths;
  if (!AddReadPaths(query.fields, &paths) || !AddReadPaths(query.filter.root(), &paths)) return std::nullopt;
  return paths;
}

std::optional<Cover> Cover::Of(const Index& index, const std::vector<std::string>& paths) {
  const document::IndexKey& key = *index.key;
  if (key.kind() != document::IndexKey::Kind::kPlain || !key.collation().is_simple() || index.array_fields != 0)
    return std::nullopt;
  const auto is_part = [&key](const std::string& path) {
    return std::ranges::count(key.parts(), path, &document::IndexKey::Part::path) > 0;
  };
  if (!std::ranges::all_of(paths, is_part)) return std::nullopt;
  Cover cover(&index);
  for (size_t part = 0; part < key.parts().size(); ++part) {
    const std::string& path = key.parts()[part].path;
    if (std::ranges::find(paths, path) == paths.end()) continue;
    if (!AddField(path, part, &cover.fields_)) return std::nullopt;
    cover.parts_ = part + 1;
  }
  return cover;
}

// False: one path leads through another.
bool Cover::AddField(std::string_view path, size_t part, std::vector<Field>* fields) {
  const size_t dot = path.find('.');
  const auto known = std::ranges::find(*fields, path.substr(0, dot), &Field::name);
  if (known != fields->end() && (dot == path.npos || known->inner.empty())) return false;
  Field& field = known != fields->end() ? *known : fields->emplace_back(Field{path.substr(0, dot), part, {}});
  return dot == path.npos || AddField(path.substr(dot + 1), part, &field.inner);
}

bool Cover::Build(std::string_view values, std::string* document) const {
  const auto& parts = index_->key->parts();
  absl::InlinedVector<std::string_view, 8> each;
  for (size_t part = 0; part < parts_; ++part) {
    const size_t size =
        part + 1 == parts.size() ? values.size() : document::StoredValueSize(values, parts[part].descending);
    each.emplace_back(values.data(), std::min(size, values.size()));
    values.remove_prefix(each.back().size());
  }
  document->clear();
  return Append(fields_, each.data(), document);
}

bool Cover::Append(const std::vector<Field>& fields, const std::string_view* values, std::string* document) const {
  const size_t start = document::OpenDocument(document);
  for (const Field& field : fields) {
    if (!field.inner.empty()) {
      document::AppendElementHead(static_cast<uint8_t>(document::Type::kDocument), field.name, document);
      if (!Append(field.inner, values, document)) return false;
      continue;
    }
    const std::string inverted = index_->key->parts()[field.part].descending ? Inverted(values[field.part]) : "";
    const std::string_view stored = inverted.empty() ? values[field.part] : inverted;
    if (!document::AppendStoredValue(field.name, stored, index_->types, field.part, document)) return false;
  }
  document::CloseDocument(start, document);
  return true;
}

}  // namespace terrane::search
