#include "storage/planner/stored_bounds.h"

#include <algorithm>

#include "document/filter/filter_node.h"
#include "document/index/long_values.h"
#include "document/key_encoding.h"

namespace terrane::search {

namespace {

using document::Type;

constexpr Type kTypesWithText[] = {Type::kString, Type::kDocument, Type::kArray};

bool HasSome(const Intervals& values, Type type) {
  return !Intersection(values, {ValuesOfType(type)}).empty();
}

bool Divides(const Intervals& values, Type type) {
  return HasSome(values, type) && !Includes(values, {ValuesOfType(type)});
}

void AllowAll(Bounds* bounds) {
  *bounds = {.present = bounds->present};
}

void DropTests(Bounds* bounds) {
  bounds->exact = bounds->exact && bounds->tests.empty();
  bounds->tests.clear();
}

template <typename Change>
void ChangeBounds(Condition& condition, const Change& change) {
  if (condition.single) change(&*condition.single);
  if (condition.elements) change(&*condition.elements);
}

void HashBounds(Bounds* bounds) {
  if (!ArePoints(bounds->values)) return AllowAll(bounds);
  std::vector<Interval> hashes;
  for (const Interval& point : bounds->values) {
    std::string_view encoded = point.min;
    hashes.push_back(PointOf(document::IndexKey::Hashed(document::DecodeKey(&encoded).value_or(document::Value()))));
  }
  *bounds = {.values = Union(std::move(hashes)), .present = bounds->present};
}

// An entry may be that of a shortened value.
void ShortenBounds(Bounds* bounds) {
  DropTests(bounds);
  const auto is_long = [](const Interval& one) {
    return std::max(one.min.size(), one.max.size()) >= document::kWildcardValueBytes;
  };
  if (std::ranges::any_of(bounds->values, is_long)) return AllowAll(bounds);
  for (const Type type : {Type::kDocument, Type::kArray}) {
    if (!Divides(bounds->values, type)) continue;
    bounds->values.push_back(ValuesOfType(type));
    bounds->values = Union(std::move(bounds->values));
    bounds->exact = false;
  }
}

// A filter also takes the number for a field that the elements lack, and does not look into an array at the position.
void ForPosition(Condition* condition) {
  if (condition->elements && !condition->elements->present) condition->elements.reset();
  if (condition->elements) condition->elements->exact = false;
}

}  // namespace

bool HasTexts(const Intervals& values) {
  return std::ranges::any_of(kTypesWithText, [&](Type type) { return HasSome(values, type); });
}

Conjunction ForCollation(const Conditions& conditions, document::Collation asked, document::Collation stored) {
  Conjunction all;
  all.reserve(conditions.size());
  for (const Condition* one : conditions) {
    all.push_back({.path = one->path,
                   .single = one->single,
                   .elements = one->elements,
                   .element = one->element,
                   .implied = one->implied});
    ChangeBounds(all.back(), [&](Bounds* bounds) {
      if (!stored.is_simple()) DropTests(bounds);
      if (asked != stored &&
          std::ranges::any_of(kTypesWithText, [&](Type type) { return Divides(bounds->values, type); }))
        AllowAll(bounds);
    });
  }
  return all;
}

Conjunction ForIndex(const Conditions& conditions, document::Collation asked, const document::IndexKey& key,
                     std::string_view wildcard_path) {
  using enum document::IndexKey::Kind;
  Conjunction all = ForCollation(conditions, asked, key.collation());
  for (Condition& one : all) {
    if (document::HasNumber(one.path)) ForPosition(&one);
    if (key.kind() == kHashed && one.path == key.parts()[key.special_part()].path) ChangeBounds(one, HashBounds);
    if (key.kind() == kWildcard && one.path == wildcard_path) ChangeBounds(one, ShortenBounds);
  }
  return all;
}

bool HasLongBounds(const Intervals& values) {
  return std::ranges::any_of(values, [](const Interval& one) {
    return std::max(one.min.size(), one.max.size()) > document::kWholeValueBytes;
  });
}

Intervals WithShortenedValues(const Intervals& values) {
  std::vector<Interval> stored = values;
  for (Interval& one : stored) {
    if (one.point) {
      document::ShortenValue(0, &one.min);
      one.max = document::PrefixEnd(one.min).value_or(one.max);
      continue;
    }
    one.min.resize(std::min(one.min.size(), document::kWholeValueBytes));
    if (one.max.size() > document::kWholeValueBytes)
      one.max = document::PrefixEnd(one.max.substr(0, document::kWholeValueBytes)).value_or(one.max);
  }
  return Union(std::move(stored));
}

std::optional<Bounds> DerivedBounds(const document::FilterNode& node, const Index& index, size_t part) {
  const document::IndexKey& key = *index.key;
  std::vector<Interval> values;
  if (key.kind() == document::IndexKey::Kind::kText) {
    if (node.text == nullptr) return std::nullopt;
    for (const std::string& term : node.text->terms()) values.push_back(PointOf(document::Value::String(term)));
    return Bounds{.values = Union(std::move(values)), .exact = node.text->terms_decide(), .present = true};
  }
  if (node.region == nullptr) return std::nullopt;
  const auto cells = node.region->Cells(key.grid(), /*only_leaves=*/(index.array_fields >> part & 1U) == 0);
  if (!cells) return std::nullopt;
  std::ranges::transform(*cells, std::back_inserter(values), IntervalOf);
  return Bounds{.values = Union(std::move(values)), .present = true};
}

Interval IntervalOf(document::CellRange cells) {
  return {document::EncodeKey(document::Cell{cells.first}.ToValue()),
          document::EncodeKey(document::Cell{cells.last + 1}.ToValue())};
}

}  // namespace terrane::search
