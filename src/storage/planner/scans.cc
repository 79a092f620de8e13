#include "storage/planner/scans.h"

#include <algorithm>
#include <set>

#include "document/filter/filter_node.h"
#include "document/key_encoding.h"
#include "storage/planner/partial_index.h"
#include "storage/planner/stored_bounds.h"

namespace terrane::search {
namespace {

constexpr size_t kMostKeyCombinations = 10'000;
constexpr size_t kMostArrayChoices = 3;
// More streams cost more to merge than they save.
constexpr size_t kMostSortedStreams = 200;
constexpr size_t kMostKeyStreams = 16;

std::string_view FirstComponent(std::string_view path) {
  return path.substr(0, path.find('.'));
}

bool MayShareArray(const Scan& scan, size_t a, size_t b) {
  // Each cell goes with all values of the other parts.
  if (a != b && scan.index != nullptr && (scan.index->key->derived_parts() & (1U << a | 1U << b)) != 0) return false;
  return scan.HasArrays(a) && scan.HasArrays(b) &&
         FirstComponent(scan.parts[a].path) == FirstComponent(scan.parts[b].path);
}

// An entry has the values of one element. So it meets two conditions only if they are about the same one.
bool AreOfOneElement(const Condition& a, const Condition& b) {
  if (a.element == nullptr || a.element != b.element) return false;
  const size_t inner = a.element->path.size() + 1;
  return a.path.size() > inner && b.path.size() > inner &&
         FirstComponent(std::string_view(a.path).substr(inner)) !=
             FirstComponent(std::string_view(b.path).substr(inner));
}

// If a path has only one array, each element has one entry. That entry meets all conditions of an $elemMatch.
void NarrowToElement(const Conditions& usable, const Condition& used, Scan* scan) {
  const size_t part = scan->bounds.size() - 1;
  if (used.element == nullptr || scan->parts.size() > document::kSecondArrayBit ||
      scan->HasArrays(document::kSecondArrayBit + part))
    return;
  Intervals& values = scan->bounds[part].values;
  for (const Condition* one : std::span(usable).first(std::min(usable.size(), kMostArrayChoices))) {
    if (one->element == used.element && one->elements) values = Intersection(values, one->elements->values);
  }
}

// Returns the conditions that were used for the parts with arrays. The first such part takes number `choice`.
Conditions SetBounds(const Conditions& conditions, size_t choice, Scan* scan, size_t* choices) {
  Conditions used(scan->parts.size());
  *choices = 0;
  for (size_t i = 0; i < scan->parts.size(); ++i) {
    if (!scan->HasArrays(i)) {
      scan->bounds.push_back(SingleBounds(conditions, scan->parts[i].path));
      continue;
    }
    Conditions usable = ElementConditions(conditions, scan->parts[i].path);
    for (size_t j = 0; j < i; ++j) {
      if (used[j] == nullptr || !MayShareArray(*scan, i, j)) continue;
      std::erase_if(usable, [&](const Condition* one) { return !AreOfOneElement(*one, *used[j]); });
    }
    if (!usable.empty()) used[i] = usable[*choices == 0 ? choice : 0];
    if (*choices == 0) *choices = usable.size();
    scan->bounds.push_back(used[i] != nullptr ? used[i]->elements.value_or(Bounds()) : Bounds());
    if (used[i] != nullptr) NarrowToElement(usable, *used[i], scan);
  }
  return used;
}

bool IsExact(const Scan& scan, const Conditions& conditions, const Conditions& used, const Conjunction& partial) {
  return std::ranges::all_of(conditions, [&](const Condition* one) {
    for (size_t i = 0; i < scan.parts.size(); ++i) {
      if (scan.parts[i].path != one->path) continue;
      if (scan.HasArrays(i) ? used[i] == one && scan.bounds[i].exact : one->single && one->single->exact) return true;
    }
    return one->implied || std::ranges::any_of(partial, [&](const Condition& known) { return Implies(known, *one); });
  });
}

bool IsTight(const Scan& scan) {
  bool only_points = true;
  for (const Bounds& bounds : scan.bounds) {
    if (!bounds.tests.empty() || (!only_points && bounds.narrows())) return false;
    only_points = only_points && ArePoints(bounds.values);
  }
  return true;
}

Intervals StoredValues(const Scan& scan, size_t part) {
  const Intervals& whole = scan.bounds[part].values;
  Intervals values = HasLongBounds(whole) ? WithShortenedValues(whole) : whole;
  if (scan.parts[part].descending) return Inverted(values);
  return values;
}

std::vector<std::string> Combined(const std::vector<std::string>& prefixes, const Intervals& points) {
  std::vector<std::string> longer;
  longer.reserve(prefixes.size() * points.size());
  for (const std::string& prefix : prefixes) {
    for (const Interval& point : points) longer.push_back(prefix + point.min);
  }
  return longer;
}

std::string HashOf(const document::ShardKeyPattern& shard_key, size_t part, std::string_view encoded) {
  return shard_key.EncodeField(part, document::DecodeKey(&encoded).value_or(document::Value()));
}

// Only single values say anything about their hashes.
void HashPart(const document::ShardKeyPattern& shard_key, size_t part, Scan* scan) {
  scan->hashed_part = part;
  scan->unordered |= 1U << part;
  if (Intervals& values = scan->stored[part]; ArePoints(values)) {
    for (Interval& point : values) {
      point.min = HashOf(shard_key, part, point.min);
      point.max = point.min + '\xFF';
    }
    if (shard_key.has_arrays()) {
      const std::string of_arrays(document::kHashOfArrays);
      values.push_back({.min = of_arrays, .max = of_arrays + '\xFF', .point = true});
    }
    std::ranges::sort(values, {}, &Interval::min);
    values.erase(std::unique(values.begin(), values.end()), values.end());
  } else if (values != AllValues()) {
    values = AllValues();
    scan->tight = false;
  }
}

// For a scan whose `keys` are whole shard keys, and whose ids are points.
void NameDocuments(const document::ShardKeyPattern& shard_key, size_t id_part, Scan* scan) {
  auto& named = scan->named.emplace();
  if (id_part == 0 && scan->key_parts == 1) {
    for (const Interval& id : scan->ids)
      named.emplace_back(shard_key.hashed() ? HashOf(shard_key, 0, id.min) : id.min, id.min);
    if (shard_key.hashed()) std::ranges::sort(named);
  } else if (id_part == scan->key_parts && (scan->keys.size() == 1 || scan->ids.size() == 1)) {
    for (const KeyRange& key : scan->keys) {
      for (const Interval& id : scan->ids) named.emplace_back(key.min, id.min);
    }
  } else {
    scan->named.reset();
  }
}

// Returns how many parts of the shard key have certain values.
size_t SetKeys(Scan* scan) {
  std::vector<std::string> prefixes = {""};
  Intervals last;
  size_t fixed = 0;
  for (; fixed < scan->key_parts; ++fixed) {
    const Intervals& values = scan->stored[fixed];
    if (prefixes.size() > 1 && values.size() > 1 && prefixes.size() * values.size() > kMostKeyCombinations) {
      last = {{values.front().min, values.back().max}};
      scan->tight = false;
      break;
    }
    if (!ArePoints(values)) {
      if (values != AllValues()) last = values;
      break;
    }
    prefixes = Combined(prefixes, values);
  }
  for (const std::string& prefix : prefixes) {
    if (last.empty()) scan->keys.push_back({prefix, document::PrefixEnd(prefix)});
    for (const Interval& values : last) scan->keys.push_back({prefix + values.min, prefix + values.max});
  }
  return fixed;
}

// The element that gives a document its place need not be one that meets a condition.
SharedScan WithAllElements(const Scan& scan, size_t part) {
  auto wider = std::make_shared<Scan>(scan);
  for (size_t i = part; i < scan.parts.size(); ++i) {
    if (!MayShareArray(scan, part, i)) continue;
    wider->bounds[i] = Bounds();
    wider->stored[i] = StoredValues(*wider, i);
  }
  wider->exact = false;
  wider->helps = scan.helps && part > 0;
  return wider;
}

uint32_t PartsWithText(const Scan& scan) {
  uint32_t parts = 0;
  for (size_t i = 0; i < scan.parts.size(); ++i)
    parts |= scan.HasArrays(i) || HasTexts(scan.bounds[i].values) ? 1U << i : 0;
  return parts;
}

bool HasField(const Scan& scan, size_t part, const Conditions& conditions) {
  return scan.HasArrays(part) ? scan.bounds[part].present : NeedsField(conditions, scan.parts[part].path);
}

// `empty` lacks only what follows from the conditions.
void AddScans(const Scan& empty, const Conditions& conditions, document::Collation asked, bool forced,
              std::vector<SharedScan>* scans) {
  const document::IndexKey& key = *empty.index->key;
  const std::optional<document::Filter>& filter = key.filter();
  const bool is_plain = key.kind() == document::IndexKey::Kind::kPlain && key.collation() == asked;
  const Conjunction partial = filter && is_plain ? ConditionsOf(*filter) : Conjunction();
  for (size_t choice = 0, choices = 1; choice < std::min(choices, kMostArrayChoices); ++choice) {
    auto scan = std::make_shared<Scan>(empty);
    scan->exact = IsExact(*scan, conditions, SetBounds(conditions, choice, scan.get(), &choices), partial);
    scan->tight = IsTight(*scan);
    if (key.collation() != asked) scan->unordered |= PartsWithText(*scan);
    // $exists allows all values of the first field, but the scan can still jump to the bounds of the others.
    const bool jumps = scan->bounds[0].present && std::ranges::any_of(scan->bounds, &Bounds::narrows);
    scan->helps =
        empty.helps || scan->bounds[0].narrows() || jumps || filter || key.sparse() || empty.index->span != KeyRange();
    bool has_entries = forced || !key.sparse();
    for (size_t i = 0; i < scan->parts.size(); ++i) {
      scan->stored.push_back(StoredValues(*scan, i));
      scan->exact = scan->exact && !HasLongBounds(scan->bounds[i].values);
      const bool is_added_id = key.has_added_id() && i + 1 == scan->parts.size();
      has_entries = has_entries || (!is_added_id && HasField(*scan, i, conditions));
    }
    if (key.kind() == document::IndexKey::Kind::kWildcard) has_entries = scan->bounds[key.special_part() + 1].present;
    if (has_entries) scans->push_back(std::move(scan));
  }
}

// For each path, the index is like a sparse one with two parts in the place of the wildcard.
void AddWildcardScans(const Index& index, const Conditions& conditions, document::Collation asked,
                      std::vector<SharedScan>* scans) {
  constexpr size_t kMostPaths = 8;
  const document::IndexKey& key = *index.key;
  const size_t part = key.special_part();
  std::set<std::string_view> paths;
  for (const Condition* one : conditions) {
    if (!one->single || !one->single->present || document::HasNumber(one->path) || !key.wildcard().Covers(one->path))
      continue;
    // In {a: []}, the path a.b is not null, but it has no entry either.
    if (one->single->negated && one->path.find('.') != one->path.npos) continue;
    if (paths.size() == kMostPaths || !paths.insert(one->path).second) continue;
    Scan empty{.index = &index, .parts = key.parts(), .unordered = 3U << part};
    empty.parts[part].path = one->path;
    empty.parts.insert(empty.parts.begin() + static_cast<ptrdiff_t>(part), {"$_path"});
    if ((index.array_fields & document::WildcardPaths::ArrayBits(one->path)) != 0) {
      empty.array_fields = 2U << part;
      if (empty.parts.size() <= document::kSecondArrayBit)
        empty.array_fields |= empty.array_fields << document::kSecondArrayBit;
    }
    Conjunction stored = ForIndex(conditions, asked, key, one->path);
    stored.push_back(
        {.path = "$_path", .single = Bounds{{PointOf(document::Value::String(one->path))}}, .implied = true});
    AddScans(empty, PointersTo(stored), asked, /*forced=*/false, scans);
  }
}

// A text or geo index serves only its own operators, unless a hint forces a geo index. Its derived parts are like arrays without an order.
void AddDerivedScans(const Index& index, const Conditions& conditions, document::Collation asked, bool forced,
                     std::vector<SharedScan>* scans) {
  const document::IndexKey& key = *index.key;
  Scan empty{.index = &index,
             .parts = key.parts(),
             .array_fields = index.array_fields | key.derived_parts(),
             .unordered = UINT32_MAX};
  Conjunction stored = ForIndex(conditions, asked, key, "");
  // A document has one entry for each cell, so only one operator can bound a part. $near must be that one.
  const auto near = std::ranges::find_if(
      conditions, [](const Condition* one) { return one->source != nullptr && one->source->near != nullptr; });
  for (size_t i = 0; i < stored.size(); ++i) {
    const auto part = static_cast<size_t>(
        std::ranges::find(empty.parts, stored[i].path, &document::SortOrder::Part::path) - empty.parts.begin());
    if (part == empty.parts.size() || (key.derived_parts() >> part & 1U) == 0) continue;
    stored[i] = {.path = conditions[i]->path};
    const document::FilterNode* const node = conditions[i]->source;
    if (node == nullptr || (near != conditions.end() && *near != conditions[i] && (*near)->path == stored[i].path))
      continue;
    stored[i].elements = DerivedBounds(*node, index, part);
    if (!stored[i].elements) continue;
    empty.helps = true;
    if (node->kind != document::FilterNode::Kind::kRegion) empty.ranked_part = part;
  }
  if (empty.helps || (forced && key.kind() == document::IndexKey::Kind::kGeo))
    AddScans(empty, PointersTo(stored), asked, /*forced=*/false, scans);
}

}  // namespace

SharedScan ScanOfDocuments(const document::ShardKeyPattern& shard_key, const Conditions& all,
                           document::Collation asked) {
  const Conjunction collated = asked.is_simple() ? Conjunction() : ForCollation(all, asked, {});
  const Conditions pointers = PointersTo(collated);
  const Conditions& conditions = asked.is_simple() ? all : pointers;
  auto scan = std::make_shared<Scan>();
  scan->key_parts = shard_key.paths().size();
  for (const std::string& path : shard_key.paths()) scan->parts.push_back({path});
  const auto id_part = static_cast<size_t>(std::ranges::find(shard_key.paths(), "_id") - shard_key.paths().begin());
  if (id_part == scan->key_parts) scan->parts.push_back({"_id"});
  size_t choices = 0;
  scan->exact = IsExact(*scan, conditions, SetBounds(conditions, 0, scan.get(), &choices), {});
  scan->tight = IsTight(*scan);
  for (const Bounds& bounds : scan->bounds) scan->stored.push_back(bounds.values);
  scan->ids = scan->stored[id_part];
  if (!asked.is_simple() && !shard_key.by_insertion()) scan->unordered = PartsWithText(*scan);
  if (const auto hashed = shard_key.hashed_field()) HashPart(shard_key, *hashed, scan.get());
  if (SetKeys(scan.get()) == scan->key_parts && ArePoints(scan->ids)) NameDocuments(shard_key, id_part, scan.get());
  if (scan->ids.empty()) scan->keys.clear();
  scan->helps = scan->keys.size() != 1 || scan->keys[0] != KeyRange();
  return scan;
}

std::vector<SharedScan> ScansOfIndex(const Index& index, const Conditions& conditions, document::Collation asked,
                                     bool forced) {
  using enum document::IndexKey::Kind;
  const document::IndexKey& key = *index.key;
  std::vector<SharedScan> scans;
  if (!forced && !HasAllMatches(key, conditions, asked)) return scans;
  const Scan empty{.index = &index,
                   .parts = key.parts(),
                   .array_fields = key.kind() == kHashed ? 0 : index.array_fields,
                   .unordered = key.kind() == kHashed ? 1U << key.special_part() : 0};
  if (key.kind() == kWildcard) {
    AddWildcardScans(index, conditions, asked, &scans);
  } else if (key.derived_parts() != 0) {
    AddDerivedScans(index, conditions, asked, forced, &scans);
  } else if (key.format() == document::kIndexFormat && asked.is_simple()) {
    AddScans(empty, conditions, asked, forced, &scans);
  } else {
    AddScans(empty, PointersTo(ForIndex(conditions, asked, key, "")), asked, forced, &scans);
  }
  return scans;
}

bool MeetsAllElements(const Scan& scan, size_t part) {
  for (size_t i = 0; i < scan.parts.size(); ++i) {
    if (MayShareArray(scan, part, i) && scan.bounds[i].narrows()) return false;
  }
  return true;
}

bool ReadsNoMoreThan(const Scan& scan, const Scan& other) {
  const auto is_plain = [](const Index* index) {
    return index != nullptr && index->key->kind() == document::IndexKey::Kind::kPlain && index->array_fields == 0 &&
           index->key->collation().is_simple() && !index->key->sparse() && !index->key->filter();
  };
  if (!is_plain(scan.index) || !is_plain(other.index)) return false;
  // It reads nothing outside of the bounds of these parts.
  size_t leading = 1;
  while (leading < scan.parts.size() && scan.stored[leading - 1].size() == 1 && ArePoints(scan.stored[leading - 1]))
    ++leading;
  for (size_t i = 0; i < other.parts.size(); ++i) {
    if (other.bounds[i].narrows() && std::ranges::count(std::span(scan.parts).first(leading), other.parts[i].path,
                                                        &document::SortOrder::Part::path) == 0)
      return false;
  }
  return true;
}

std::optional<Streams> StreamsOf(SharedScan scan, const TotalOrder& order) {
  const auto& wanted = order.fields.parts();
  if (wanted.empty() && scan->index == nullptr) return Streams{.scan = std::move(scan)};
  // The element that gives a document its place may lie outside of the span.
  if (!wanted.empty() && scan->array_fields != 0 && scan->index->span != KeyRange()) return std::nullopt;
  Streams streams;
  size_t& first = streams.fixed_parts;
  for (; first < scan->parts.size() && (wanted.empty() || scan->parts[first].path != wanted[0].path); ++first) {
    const Intervals& values = scan->stored[first];
    const size_t most = wanted.empty() ? kMostKeyStreams : kMostSortedStreams;
    if (!ArePoints(values) || streams.prefixes.size() * values.size() > most) return std::nullopt;
    streams.prefixes = Combined(streams.prefixes, values);
  }
  if (!wanted.empty()) {
    if (first == scan->parts.size()) return std::nullopt;
    if (!MeetsAllElements(*scan, first)) scan = WithAllElements(*scan, first);
    streams.backward = scan->parts[first].descending != wanted[0].descending;
  }
  size_t& sorted = streams.sorted_parts;
  for (size_t i = first; i < scan->parts.size() && sorted < wanted.size(); ++i, ++sorted) {
    const document::SortOrder::Part& part = scan->parts[i];
    if (part.path != wanted[sorted].path || (part.descending != streams.backward) != wanted[sorted].descending) break;
    if (!scan->HasOrder(i)) break;
    // A sparse index has no entry for an element without the fields. An order takes a number for a position.
    if (scan->HasArrays(i) &&
        (!MeetsAllElements(*scan, i) || scan->index->key->sparse() || document::HasNumber(part.path)))
      break;
  }
  if (sorted == 0 && !wanted.empty()) return std::nullopt;
  streams.has_order = sorted == wanted.size() && first + sorted == scan->parts.size() &&
                      (scan->index == nullptr || streams.backward == order.descending_keys);
  streams.scan = std::move(scan);
  return streams;
}

}  // namespace terrane::search
