// Sets of values, as intervals of their encodings (document/key_encoding.h). Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "document/filter.h"
#include "document/value.h"

namespace terrane::search {

struct Interval {
  std::string min;
  std::string max;     // not included
  bool point = false;  // `min` is the only value
  friend bool operator==(const Interval&, const Interval&) = default;
};
// In order, without overlaps, none of them empty.
using Intervals = std::vector<Interval>;

const Intervals& AllValues();
Interval PointOf(document::ValueView value);
// All values that compare with those of this type.
Interval ValuesOfType(document::Type type);
// The values of all types that are greater or less than `value`.
Intervals Beyond(document::FieldCondition::Op comparison, document::ValueView value);

// Takes them in any order.
Intervals Union(std::vector<Interval> intervals);
Intervals Intersection(const Intervals& some, const Intervals& others);
Intervals Complement(const Intervals& intervals);
bool Includes(const Intervals& outer, const Intervals& inner);
bool ArePoints(const Intervals& intervals);

// Where a scan stands that has met `bytes`, which begin with an encoding. Null: no interval is left in its direction.
const Interval* IntervalAtOrAfter(const Intervals& intervals, std::string_view bytes, bool backward = false);
bool Contains(const Intervals& intervals, std::string_view bytes);

// For a descending field, whose encodings have all bits inverted.
std::string Inverted(std::string_view bytes);
Intervals Inverted(const Intervals& intervals);

// As MongoDB writes bounds: "(5, 7]".
std::string ToString(const Interval& interval);

}  // namespace terrane::search
