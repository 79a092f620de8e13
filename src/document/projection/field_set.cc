#include "document/projection/field_set.h"

#include <algorithm>
#include <memory>

#include "document/expression/expression.h"
#include "document/filter.h"
#include "document/filter/filter_node.h"
#include "document/sort_order.h"

namespace terrane::document {
namespace {

void AddFieldsOfFilter(const FilterNode& node, FieldSet* fields) {
  using enum FilterNode::Kind;
  if (node.is_logical()) {
    for (const std::unique_ptr<FilterNode>& child : node.children) AddFieldsOfFilter(*child, fields);
  } else if (node.kind == kExpression) {
    // A filter draws the numbers of $rand from all bytes of the document.
    const bool is_random = node.expression->depends_on_statement() &&
                           node.values[0].view().bytes().find("$rand") != std::string_view::npos;
    fields->Add(is_random ? FieldSet::All() : FieldSet().Add(*node.expression));
  } else if (node.kind == kSchema || node.kind == kText || node.kind == kNear) {
    *fields = FieldSet::All();
  } else {
    fields->AddPath(node.path);
  }
}

}  // namespace

FieldSet FieldSet::All() {
  FieldSet all;
  all.is_all_ = true;
  return all;
}

FieldSet& FieldSet::AddPath(std::string_view path) {
  const std::string_view name = path.substr(0, path.find('.'));
  if (Has(name)) return *this;
  if (names_.size() == kMostNames) return *this = All();
  names_.emplace(std::lower_bound(names_.begin(), names_.end(), name), name);
  marks_.set(MarkOf(name));
  return *this;
}

FieldSet& FieldSet::Add(const FieldSet& other) {
  if (other.is_all_) return *this = All();
  for (const std::string& name : other.names_) AddPath(name);
  return *this;
}

FieldSet& FieldSet::Add(const Expression& expression) {
  if (!expression.fields()) return *this = All();
  for (const std::string& name : *expression.fields()) {
    if (name.find('.') != std::string::npos) return *this = All();
    AddPath(name);
  }
  return *this;
}

FieldSet& FieldSet::Add(const Filter& filter) {
  AddFieldsOfFilter(filter.root(), this);
  return *this;
}

FieldSet& FieldSet::Add(const SortOrder& order) {
  for (const SortOrder::Part& part : order.parts()) AddPath(part.path);
  return *this;
}

bool FieldSet::HasAllOf(const FieldSet& other) const {
  return is_all_ || (!other.is_all_ && std::ranges::includes(names_, other.names_));
}

std::optional<size_t> FieldSet::Search(std::string_view name) const {
  const auto found = std::lower_bound(names_.begin(), names_.end(), name);
  if (found == names_.end() || *found != name) return std::nullopt;
  return static_cast<size_t>(found - names_.begin());
}

}  // namespace terrane::document
