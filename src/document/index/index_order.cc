// Finds out whether an index gives documents in an order.
#include <algorithm>

#include "document/filter/field_search.h"
#include "document/index/index_key.h"
#include "document/key_encoding.h"

namespace terrane::document {
namespace {

// More parts cost more to merge than they save.
constexpr size_t kMostScans = 200;

// With arrays, an entry has the values of one element, and the order takes the element that comes first. That is an entry
// of the scans only if no condition concerns the elements of the same array. The order counts elements by their number in
// a path, an index does not.
bool ArraysFit(const std::vector<IndexKey::Part>& parts, size_t pinned) {
  for (size_t i = 0; i < parts.size(); ++i) {
    if (HasNumber(parts[i].path)) return false;
    for (size_t j = 0; j < std::min(i, pinned); ++j) {
      if (FirstComponent(parts[j].path) == FirstComponent(parts[i].path)) return false;
    }
  }
  return true;
}

}  // namespace

std::optional<IndexOrder> IndexKey::OrderFor(const Filter& filter, const SortOrder& sort, bool arrays) const {
  if (sort.parts().empty() || !HasAllMatches(filter)) return std::nullopt;
  const auto first = std::ranges::find(parts_, sort.parts().front().path, &Part::path);
  const auto pinned = static_cast<size_t>(first - parts_.begin());
  if (parts_.size() - pinned < sort.parts().size()) return std::nullopt;
  IndexOrder result{.backward = first->descending != sort.parts().front().descending, .pinned = pinned};
  std::vector<SortOrder::Part> order;
  for (auto part = first; part != parts_.end(); ++part) {
    order.push_back({part->path, part->descending != result.backward});
  }
  if (!std::equal(sort.parts().begin(), sort.parts().end(), order.begin())) return std::nullopt;
  result.order = SortOrder(std::move(order));
  // A sparse index has no entry for an element without the fields, which may be the one that comes first.
  if (arrays && (sparse_ || !ArraysFit(parts_, pinned))) return std::nullopt;

  std::vector<std::string> prefixes = {""};
  for (size_t i = 0; i < pinned; ++i) {
    FieldSearch field = SearchField(filter, parts_[i].path, arrays);
    std::ranges::sort(field.points);
    field.points.erase(std::unique(field.points.begin(), field.points.end()), field.points.end());
    if (field.points.empty() || field.points.size() * prefixes.size() > kMostScans) return std::nullopt;
    std::vector<std::string> longer;
    for (const std::string& prefix : prefixes) {
      for (const std::string& point : field.points) {
        longer.push_back(prefix + (parts_[i].descending ? Inverted(point) : point));
      }
    }
    prefixes = std::move(longer);
  }
  KeyRange bounds;
  // An element that meets the condition need not be the one that gives the document its place.
  if (!arrays) {
    FieldSearch field = SearchField(filter, first->path, arrays);
    if (!field.points.empty()) {
      const auto [least, greatest] = std::ranges::minmax(field.points);
      field.range = KeyRange{least, PrefixEnd(greatest)};
    }
    if (field.range) {
      result.bounded = !field.gap;  // a scan would read through the gap
      bounds = first->descending ? Inverted(*field.range) : *field.range;
    }
  }
  for (std::string& prefix : prefixes) {
    KeyRange values{prefix + bounds.min, bounds.max ? std::optional(prefix + *bounds.max) : PrefixEnd(prefix)};
    if (!values.Empty()) result.scans.push_back({std::move(prefix), std::move(values)});
  }
  return result;
}

}  // namespace terrane::document
