// Finds the conditions on single fields that every match of a filter meets.
#include <algorithm>

#include "absl/strings/ascii.h"
#include "common/base/status.h"
#include "document/filter/filter_node.h"
#include "document/regex_pattern.h"

namespace terrane::document {
namespace {

bool IsListOfValues(const FieldCondition& condition) {
  return condition.op == FieldCondition::Op::kEqual || condition.op == FieldCondition::Op::kIn;
}

// If every alternative names values of a field, a match has one of all these values.
void CollectAlternatives(const FilterNode& any, std::vector<FieldCondition>* out) {
  std::vector<std::vector<FieldCondition>> alternatives;
  for (const auto& child : any.children) CollectConditions(*child, &alternatives.emplace_back());
  for (const FieldCondition& first : alternatives[0]) {
    if (!IsListOfValues(first)) continue;
    FieldCondition all{.path = first.path, .op = FieldCondition::Op::kIn};
    const bool everywhere = std::ranges::all_of(alternatives, [&](const std::vector<FieldCondition>& alternative) {
      const auto same = std::ranges::find_if(alternative, [&](const FieldCondition& condition) {
        return condition.path == first.path && IsListOfValues(condition);
      });
      if (same == alternative.end()) return false;
      all.values.insert(all.values.end(), same->values.begin(), same->values.end());
      return true;
    });
    if (everywhere) out->push_back(std::move(all));
  }
}

// The operators of {$elemMatch: {$gt: 5}}. Another $elemMatch among them is about an array inside of the array.
void CollectOfValue(const FilterNode& node, std::vector<FieldCondition>* out) {
  using Kind = FilterNode::Kind;
  if (node.kind == Kind::kAnd) {
    for (const auto& child : node.children) CollectOfValue(*child, out);
  } else if (node.kind != Kind::kElementMatches && node.kind != Kind::kDocumentMatches) {
    CollectConditions(node, out);
  }
}

bool MayMatchMissingField(const Value& value) {
  return value.type() == Type::kNull || value.type() == Type::kMinKey || value.type() == Type::kMaxKey;
}

// {a: {$elemMatch: {b: {$gt: 5}}}} implies {"a.b": {$gt: 5}}. The two forms differ for missing fields and for positions.
void CollectOfElement(const FilterNode& match, std::vector<FieldCondition>* out) {
  const bool by_value = match.kind == FilterNode::Kind::kElementMatches;
  std::vector<FieldCondition> inner;
  by_value ? CollectOfValue(*match.children[0], &inner) : CollectConditions(*match.children[0], &inner);
  for (FieldCondition& condition : inner) {
    condition.path = by_value ? match.path : StrCat(match.path, ".", condition.path);
    if (HasNumber(condition.path) || std::ranges::any_of(condition.values, MayMatchMissingField)) continue;
    if (IsListOfValues(condition) && condition.values.size() == 1 && condition.values[0].type() != Type::kRegex) {
      // A single value would pin the field, and an upsert would store it in the place of the array.
      condition.op = FieldCondition::Op::kIn;
      condition.values.assign(2, Value(condition.values[0]));
    }
    out->push_back(std::move(condition));
  }
}

// Whether the character before `rest` of a pattern must occur. The answer is no for everything unusual.
bool LeavesLastCharacter(std::string_view rest) {
  // A quantifier after a comment or an option would belong to that character.
  if (rest.starts_with("(?")) return rest.size() > 2 && std::string_view(":=!<>").find(rest[2]) != rest.npos;
  if (rest.starts_with('\\')) return rest.size() > 1 && std::string_view("dDsSwWb").find(rest[1]) != rest.npos;
  return rest.empty() || std::string_view(".[($+").find(rest[0]) != rest.npos;
}

}  // namespace

bool HasNumber(std::string_view path) {
  while (!path.empty()) {
    const std::string_view component = path.substr(0, path.find('.'));
    if (!component.empty() && std::ranges::all_of(component, [](char c) { return c >= '0' && c <= '9'; })) return true;
    path.remove_prefix(std::min(path.size(), component.size() + 1));
  }
  return false;
}

std::string LiteralPrefix(ValueView regex) {
  const std::string pattern = Unquote(regex.RegexPattern());
  std::string_view rest = pattern;
  const std::string_view options = regex.RegexOptions();
  if (options.find_first_not_of("su") != options.npos || rest.find('|') != rest.npos) return "";
  if (!rest.starts_with('^') && !rest.starts_with("\\A")) return "";
  rest.remove_prefix(rest.starts_with('^') ? 1 : 2);
  std::string prefix;
  size_t last_character = 0;  // where it begins in `prefix`
  for (; !rest.empty(); rest.remove_prefix(1)) {
    if (rest.size() > 1 && rest[0] == '\\' &&
        (rest[1] == ' ' || absl::ascii_ispunct(static_cast<unsigned char>(rest[1])))) {
      rest.remove_prefix(1);
    } else if (std::string_view("\\^$.[]()?*+{}").find(rest[0]) != rest.npos) {
      break;
    }
    const bool continues_character = (static_cast<unsigned char>(rest[0]) & 0xc0U) == 0x80;
    if (!continues_character) last_character = prefix.size();
    prefix.push_back(rest[0]);
  }
  if (!LeavesLastCharacter(rest)) prefix.resize(last_character);
  return prefix;
}

bool ListsRegex(const FieldCondition& condition) {
  return condition.op == FieldCondition::Op::kIn &&
         std::ranges::any_of(condition.values, [](const Value& value) { return value.type() == Type::kRegex; });
}

void CollectConditions(const FilterNode& node, std::vector<FieldCondition>* out) {
  using Kind = FilterNode::Kind;
  using Op = FieldCondition::Op;
  // Keys and indexes have texts in the order of their bytes.
  auto add = [&](Op op) {
    if (node.collation.is_simple()) out->push_back({.path = node.path, .op = op, .values = node.values});
  };
  switch (node.kind) {
    case Kind::kAnd:
      for (const auto& child : node.children) CollectConditions(*child, out);
      return;
    case Kind::kOr:
      if (node.children.size() == 1) return CollectConditions(*node.children[0], out);
      return CollectAlternatives(node, out);
    case Kind::kEqual:
      return add(Op::kEqual);
    case Kind::kGreater:
      return add(Op::kGreater);
    case Kind::kGreaterOrEqual:
      return add(Op::kGreaterOrEqual);
    case Kind::kLess:
      return add(Op::kLess);
    case Kind::kLessOrEqual:
      return add(Op::kLessOrEqual);
    case Kind::kIn:
      if (node.children.empty()) add(Op::kIn);
      return;
    case Kind::kRegex:
      if (!LiteralPrefix(node.values[0]).empty()) add(Op::kIn);
      return;
    case Kind::kElementMatches:
    case Kind::kDocumentMatches:
      return CollectOfElement(node, out);
    case Kind::kExpression:
      out->insert(out->end(), node.proven.begin(), node.proven.end());
      return;
    default:
      return;
  }
}

}  // namespace terrane::document
