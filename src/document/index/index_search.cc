// Finds the entries that a filter needs.
#include <algorithm>
#include <cmath>

#include "common/status.h"
#include "document/filter/condition_range.h"
#include "document/filter/field_search.h"
#include "document/filter/filter_node.h"
#include "document/index/index_key.h"
#include "document/key_encoding.h"

namespace terrane::document {
namespace {

using Op = FieldCondition::Op;

// More ranges cost more than they save; then the values of the first fields only are looked up.
constexpr size_t kMaxIndexRanges = 10'000;

// Whether only documents that have the field, with a value like this one, can meet a comparison with it. This does not
// hold for null, for example, which also equals a missing field.
bool NeedsSuchValue(ValueView value) {
  switch (value.type()) {
    case Type::kNull:
    case Type::kUndefined:
    case Type::kArray:
    case Type::kRegex:
    case Type::kMinKey:
    case Type::kMaxKey:
      return false;
    default:
      static const Value not_a_number = Value::Double(std::nan(""));
      return !Equal(value, not_a_number);
  }
}

bool NeedsSuchValues(const FieldCondition& condition) {
  return std::ranges::all_of(condition.values, [](const Value& value) { return NeedsSuchValue(value); });
}

bool IsPoint(const FieldCondition& condition) {
  return condition.op == Op::kEqual || condition.op == Op::kIn;
}

bool Meets(ValueView value, Op op, ValueView operand) {
  if (TypeRank(value.type()) != TypeRank(operand.type())) return false;
  const int order = Compare(value, operand);
  switch (op) {
    case Op::kEqual:
    case Op::kIn:
      return order == 0;
    case Op::kGreater:
      return order > 0;
    case Op::kGreaterOrEqual:
      return order >= 0;
    case Op::kLess:
      return order < 0;
    case Op::kLessOrEqual:
      return order <= 0;
  }
  return false;
}

// Whether each value that meets `condition` also meets {op: operand}.
bool Implies(const FieldCondition& condition, Op op, ValueView operand) {
  if (IsPoint(condition)) {
    return std::ranges::all_of(condition.values, [&](const Value& value) { return Meets(value, op, operand); });
  }
  const ValueView bound = condition.values[0];
  const bool above = condition.op == Op::kGreater || condition.op == Op::kGreaterOrEqual;
  if (above != (op == Op::kGreater || op == Op::kGreaterOrEqual) || op == Op::kEqual) return false;
  // {$gt: 5} implies {$gt: 5}, although 5 does not meet it.
  return Meets(bound, op, operand) || (condition.op == op && Equal(bound, operand));
}

// A regular expression matches strings, and also a stored regular expression that equals it.
FieldSearch SearchRegex(ValueView regex) {
  constexpr size_t kEndOfString = 2;
  const std::string prefix = LiteralPrefix(regex);
  if (prefix.empty()) return {};
  std::string strings = EncodeKey(Value::String(prefix));
  strings.resize(strings.size() - kEndOfString);
  const std::string itself = EncodeKey(regex);
  return {.range = KeyRange{strings, PrefixEnd(itself)}, .gap = KeyRange{*PrefixEnd(strings), itself}};
}

// The ranges of the search, in the order of the index.
std::vector<KeyRange> RangesOf(const FieldSearch& field, bool descending) {
  std::vector<KeyRange> ranges = {*field.range};
  if (field.gap) ranges = {{field.range->min, field.gap->min}, {*field.gap->max, field.range->max}};
  if (!descending) return ranges;
  for (KeyRange& range : ranges) range = Inverted(range);
  std::ranges::reverse(ranges);
  return ranges;
}

}  // namespace

FieldSearch SearchField(const Filter& filter, std::string_view path, bool arrays) {
  FieldSearch search;
  FieldSearch by_regex;
  for (const FieldCondition& condition : filter.conditions()) {
    if (condition.path != path) continue;
    if (condition.values.empty()) return {.range = KeyRange{"", ""}};  // {$in: []}
    if (ListsRegex(condition) && condition.values.size() == 1) by_regex = SearchRegex(condition.values[0]);
    // A missing field has an entry with null. All other values that these comparisons could mean are left to other
    // indexes, or to a scan.
    const bool null = IsPoint(condition) && std::ranges::all_of(condition.values, [](const Value& value) {
                        return value.type() == Type::kNull || NeedsSuchValue(value);
                      });
    if (!null && !NeedsSuchValues(condition)) continue;
    if (!IsPoint(condition)) {
      const KeyRange bounds = EncodedRange(condition);
      // Different elements of an array can meet the conditions, so only one of them can be used.
      if (!search.range) {
        search.range = bounds;
      } else if (!arrays) {
        search.range = search.range->Intersect(bounds);
      }
      continue;
    }
    if (!search.points.empty() && search.points.size() <= condition.values.size()) continue;
    search.points.clear();
    for (const Value& value : condition.values) search.points.push_back(EncodeKey(value));
  }
  return search.points.empty() && !search.range ? by_regex : search;
}

std::string Inverted(std::string bytes) {
  for (char& byte : bytes) byte = static_cast<char>(~byte);
  return bytes;
}

KeyRange Inverted(const KeyRange& range) {
  if (range.Empty()) return range;
  KeyRange result;
  if (range.max) result.min = PrefixEnd(Inverted(*range.max)).value_or(std::string(1, '\xff'));
  result.max = range.min.empty() ? std::nullopt : PrefixEnd(Inverted(range.min));
  return result;
}

std::string_view FirstComponent(std::string_view path) {
  return path.substr(0, path.find('.'));
}

bool HasNumber(std::string_view path) {
  while (!path.empty()) {
    const std::string_view component = path.substr(0, path.find('.'));
    if (!component.empty() && std::ranges::all_of(component, [](char c) { return c >= '0' && c <= '9'; })) return true;
    path.remove_prefix(std::min(path.size(), component.size() + 1));
  }
  return false;
}

absl::Status IndexKey::ParseNeeded(std::string_view filter, std::vector<Needed>* needed) {
  static constexpr std::pair<std::string_view, Op> kComparisons[] = {{"$eq", Op::kEqual},
                                                                     {"$gt", Op::kGreater},
                                                                     {"$gte", Op::kGreaterOrEqual},
                                                                     {"$lt", Op::kLess},
                                                                     {"$lte", Op::kLessOrEqual}};
  const auto refuse = [](std::string_view what) {
    return InvalidArgument("the filter of an index cannot contain ", what,
                           "; it can have values, $eq, $gt, $gte, $lt, $lte, {$exists: true} and $and");
  };
  for (const Field& field : Fields(filter)) {
    if (field.name == "$and") {
      for (const Field& part : Fields(field.value.AsDocument())) {
        TERRANE_RETURN_IF_ERROR(ParseNeeded(part.value.AsDocument(), needed));
      }
      continue;
    }
    if (field.name.starts_with("$")) return refuse(field.name);
    if (!HoldsOperators(field.value)) {
      if (!NeedsSuchValue(field.value)) return refuse(StrCat("a value of type ", TypeName(field.value.type())));
      needed->push_back({std::string(field.name), Op::kEqual, Value(field.value)});
      continue;
    }
    for (const Field& op : Fields(field.value.AsDocument())) {
      const auto known = std::ranges::find(kComparisons, op.name, &std::pair<std::string_view, Op>::first);
      if (known != std::end(kComparisons)) {
        if (!NeedsSuchValue(op.value)) return refuse(StrCat(op.name, " with type ", TypeName(op.value.type())));
        needed->push_back({std::string(field.name), known->second, Value(op.value)});
      } else if (op.name == "$exists" && (op.value.type() != Type::kBool || op.value.AsBool()) &&
                 op.value.ToInt64() != 0) {
        needed->push_back({std::string(field.name), std::nullopt, Value()});
      } else {
        return refuse(op.name == "$exists" ? "{$exists: false}" : op.name);
      }
    }
  }
  return absl::OkStatus();
}

bool IndexKey::HasAllMatches(const Filter& filter) const {
  const auto any = [&](std::string_view path, const auto& proves) {
    return std::ranges::any_of(filter.conditions(), [&](const FieldCondition& condition) {
      return condition.path == path && !condition.values.empty() && NeedsSuchValues(condition) && proves(condition);
    });
  };
  for (const Needed& needed : needed_) {
    const bool met = any(needed.path, [&](const FieldCondition& condition) {
      return !needed.op || Implies(condition, *needed.op, needed.value);
    });
    if (!met) return false;
  }
  return !sparse_ || std::ranges::any_of(parts_, [&](const Part& part) {
    return any(part.path, [](const FieldCondition&) { return true; });
  });
}

std::optional<IndexSearch> IndexKey::SearchFor(const Filter& filter, bool arrays) const {
  if (filter.conditions().empty() || !HasAllMatches(filter)) return std::nullopt;
  IndexSearch search;
  std::vector<std::string> prefixes = {""};
  std::vector<KeyRange> last = {KeyRange()};
  for (size_t i = 0; i < parts_.size(); ++i) {
    // Conditions on two fields of an array's documents can be met by different elements, but an entry has both values of
    // one element.
    const bool same_array =
        arrays && std::ranges::any_of(
                      parts_.begin(), parts_.begin() + static_cast<ptrdiff_t>(i),
                      [&](const Part& part) { return FirstComponent(part.path) == FirstComponent(parts_[i].path); });
    if (same_array) break;
    FieldSearch field = SearchField(filter, parts_[i].path, arrays);
    std::ranges::sort(field.points);
    field.points.erase(std::unique(field.points.begin(), field.points.end()), field.points.end());
    if (field.points.size() * prefixes.size() > kMaxIndexRanges) {
      field.range = KeyRange{field.points.front(), PrefixEnd(field.points.back())};
      field.points.clear();
    }
    if (field.points.empty()) {
      if (!field.range) break;
      last = RangesOf(field, parts_[i].descending);
      search.bounded = true;
      break;
    }
    if (parts_[i].descending) {
      for (std::string& point : field.points) point = Inverted(std::move(point));
      std::ranges::reverse(field.points);
    }
    std::vector<std::string> longer;
    longer.reserve(prefixes.size() * field.points.size());
    for (const std::string& prefix : prefixes) {
      for (const std::string& point : field.points) longer.push_back(prefix + point);
    }
    prefixes = std::move(longer);
    ++search.pinned;
  }
  if (search.pinned == 0 && !search.bounded) return std::nullopt;
  for (const std::string& prefix : prefixes) {
    for (const KeyRange& rest : last) {
      KeyRange range{prefix + rest.min, rest.max ? std::optional(prefix + *rest.max) : PrefixEnd(prefix)};
      if (!range.Empty()) search.ranges.push_back(std::move(range));
    }
  }
  return search;
}

}  // namespace terrane::document
