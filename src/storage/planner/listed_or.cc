#include "storage/planner/listed_or.h"

#include <algorithm>

#include "document/filter/filter_node.h"
#include "document/key_encoding.h"

namespace terrane::search {
namespace {

using document::FilterNode;
using document::Type;

constexpr size_t kLeastListedBranches = 8;
constexpr size_t kMostListedFields = 4;

std::vector<const FilterNode*> PartsOfAnd(const FilterNode& node) {
  if (node.kind != FilterNode::Kind::kAnd) return {&node};
  std::vector<const FilterNode*> parts;
  for (const auto& child : node.children) std::ranges::copy(PartsOfAnd(*child), std::back_inserter(parts));
  return parts;
}

bool NamesValue(const FilterNode& node) {
  return node.kind == FilterNode::Kind::kEqual && node.collation.is_simple() && !document::HasNumber(node.path);
}

// Whether only conditions with the same encoding can match the value.
bool MatchesOnlyItself(document::ValueView value) {
  return !value.IsContainer() && value.type() != Type::kUndefined && value.type() != Type::kNull &&
         value.type() != Type::kRegex;
}

}  // namespace

std::optional<ListedOr> ListedOr::Of(const document::Filter& filter) {
  if (filter.has_expressions()) return std::nullopt;
  ListedOr listed;
  listed.conditions_ = PartsOfAnd(filter.root());
  for (const FilterNode* any : listed.conditions_) {
    if (any->kind != FilterNode::Kind::kOr || any->children.size() < kLeastListedBranches) continue;
    size_t tried = 0;
    for (const FilterNode* part : PartsOfAnd(*any->children[0])) {
      if (NamesValue(*part) && ++tried <= kMostListedFields) listed.Consider(*any, part->path);
    }
  }
  return listed.any_ != nullptr ? std::optional(std::move(listed)) : std::nullopt;
}

// Takes the field if it has more values than the best one so far.
void ListedOr::Consider(const FilterNode& any, std::string_view path) {
  std::map<std::string, Nodes> branches;
  for (const auto& branch : any.children) {
    const Nodes parts = PartsOfAnd(*branch);
    const auto named =
        std::ranges::find_if(parts, [&](const FilterNode* part) { return part->path == path && NamesValue(*part); });
    if (named == parts.end()) return;
    branches[document::EncodeKey((*named)->values[0])].push_back(branch.get());
  }
  if (branches.size() <= branches_.size()) return;
  any_ = &any;
  path_ = path;
  branches_ = std::move(branches);
}

bool ListedOr::Matches(std::string_view document) const {
  const auto holds = [&](const FilterNode* node) { return document::MatchesDocument(*node, document); };
  const std::optional<document::ValueView> value = document::FindField(document, path_);
  if (!value || !MatchesOnlyItself(*value)) return std::ranges::all_of(conditions_, holds);
  const auto branches = branches_.find(document::EncodeKey(*value));
  return branches != branches_.end() && std::ranges::any_of(branches->second, holds) &&
         std::ranges::all_of(conditions_, [&](const FilterNode* node) { return node == any_ || holds(node); });
}

}  // namespace terrane::search
