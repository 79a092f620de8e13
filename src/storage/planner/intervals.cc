#include "storage/planner/intervals.h"

#include <algorithm>
#include <array>

#include "absl/strings/escaping.h"
#include "common/base/strings.h"
#include "document/extended_json.h"
#include "document/key_encoding.h"
#include "document/utf8.h"

namespace terrane::search {
namespace {

using document::Type;
using document::Value;

// The tag with which the encodings of a type begin.
struct TypeStart {
  Type type;
  char tag;
  std::string_view least;  // for people
};
constexpr auto kTypeStarts = std::to_array<TypeStart>({{Type::kMinKey, '\x05', "MinKey"},
                                                       {Type::kUndefined, '\x08', "undefined"},
                                                       {Type::kNull, '\x0A', "null"},
                                                       {Type::kDouble, '\x10', "-inf.0"},
                                                       {Type::kString, '\x20', "\"\""},
                                                       {Type::kDocument, '\x28', "{}"},
                                                       {Type::kArray, '\x30', "[]"},
                                                       {Type::kBinary, '\x38', "least binData"},
                                                       {Type::kObjectId, '\x40', "least objectId"},
                                                       {Type::kBool, '\x48', "false"},
                                                       {Type::kDate, '\x50', "least date"},
                                                       {Type::kTimestamp, '\x54', "least timestamp"},
                                                       {Type::kRegex, '\x58', "least regex"},
                                                       {Type::kDbPointer, '\x5C', "least dbPointer"},
                                                       {Type::kCode, '\x60', "least javascript"},
                                                       {Type::kCodeWithScope, '\x64', "least javascriptWithScope"},
                                                       {Type::kMaxKey, '\xF0', "MaxKey"}});
constexpr char kNumberTags = 4;

// No bound begins with 0xFF, so there is an end.
std::string EndOfPrefix(std::string_view prefix) {
  return document::PrefixEnd(prefix).value_or("\xFF");
}

// A value for people, and whether the bound lies just after it, not before it.
std::pair<std::string, bool> BoundText(const std::string& bound) {
  const auto decoded = [](std::string_view bytes, const auto& fits) -> std::string {
    const absl::StatusOr<Value> value = document::DecodeKey(&bytes);
    if (!value.ok() || !fits(document::EncodeKey(*value))) return "";
    if (value->type() != Type::kString) return document::ToRelaxedJson(value->view());
    // It may be a sort key.
    const std::string_view text = value->view().AsString();
    return IsUtf8(text) ? document::ToRelaxedJson(value->view()) : StrCat("\"", absl::CHexEscape(ToAbsl(text)), "\"");
  };
  constexpr size_t kLongestShown = 1024;
  if (bound.size() > kLongestShown) return {"(a long value)", false};
  if (bound == AllValues()[0].max) return {"MaxKey", true};
  if (bound == ValuesOfType(Type::kDouble).max) return {"inf.0", true};
  if (bound == EndOfPrefix(ValuesOfType(Type::kDouble).min)) return {"-inf.0", false};
  if (std::string text = decoded(bound, [&](const std::string& key) { return key == bound; }); !text.empty())
    return {text, false};
  std::string before = bound;
  --before.back();
  before.append(32, '\xFF');
  if (std::string text = decoded(before, [&](const std::string& key) { return EndOfPrefix(key) == bound; });
      !text.empty())
    return {text, true};
  if (bound[0] == ValuesOfType(Type::kString).min[0])
    return {StrCat("\"", absl::CHexEscape(bound.substr(1)), "\""), false};
  const auto* const next =
      std::ranges::find_if(kTypeStarts, [&](const TypeStart& start) { return std::string(1, start.tag) >= bound; });
  return {std::string(next == kTypeStarts.end() ? "MaxKey" : next->least), false};
}

}  // namespace

const Intervals& AllValues() {
  static const auto* const all = new Intervals{{"\x01", "\xFE"}};
  return *all;
}

Interval PointOf(document::ValueView value) {
  Interval point{.min = document::EncodeKey(value), .point = true};
  point.max = EndOfPrefix(point.min);
  return point;
}

Interval ValuesOfType(Type type) {
  const TypeStart& start =
      *std::ranges::find(kTypeStarts, TypeRank(type), [](const TypeStart& one) { return TypeRank(one.type); });
  const char tags = start.type == Type::kDouble ? kNumberTags : char{1};
  return {std::string(1, start.tag), std::string(1, static_cast<char>(start.tag + tags)), type == Type::kNull};
}

Intervals Beyond(document::FieldCondition::Op comparison, document::ValueView value) {
  using enum document::FieldCondition::Op;
  const Interval point = PointOf(value);
  Intervals result = AllValues();
  (comparison == kGreater || comparison == kGreaterOrEqual ? result[0].min : result[0].max) =
      comparison == kGreater || comparison == kLessOrEqual ? point.max : point.min;
  return result;
}

Intervals Union(std::vector<Interval> intervals) {
  if (!std::ranges::is_sorted(intervals, {}, &Interval::min)) std::ranges::sort(intervals, {}, &Interval::min);
  Intervals result;
  result.reserve(intervals.size());
  for (Interval& next : intervals) {
    if (result.empty() || result.back().max <= next.min) {
      result.push_back(std::move(next));
    } else if (result.back().max < next.max) {
      result.back().max = std::move(next.max);
      result.back().point = false;
    }
  }
  return result;
}

Intervals Intersection(const Intervals& some, const Intervals& others) {
  Intervals result;
  for (auto a = some.begin(), b = others.begin(); a != some.end() && b != others.end(); a->max < b->max ? ++a : ++b) {
    const std::string& min = std::max(a->min, b->min);
    const std::string& max = std::min(a->max, b->max);
    if (min < max) result.push_back({min, max, a->point || b->point});
  }
  return result;
}

Intervals Complement(const Intervals& intervals) {
  Intervals result;
  Interval rest = AllValues()[0];
  for (const Interval& next : intervals) {
    if (rest.min < next.min) result.push_back({rest.min, next.min});
    rest.min = next.max;
  }
  if (rest.min < rest.max) result.push_back(rest);
  return result;
}

bool Includes(const Intervals& outer, const Intervals& inner) {
  return Intersection(Complement(outer), inner).empty();
}

bool ArePoints(const Intervals& intervals) {
  return std::ranges::all_of(intervals, &Interval::point);
}

const Interval* IntervalAtOrAfter(const Intervals& intervals, std::string_view bytes, bool backward) {
  const auto border = std::ranges::partition_point(
      intervals, [&](const Interval& one) { return (backward ? one.min : one.max) <= bytes; });
  if (border == (backward ? intervals.begin() : intervals.end())) return nullptr;
  return backward ? &*std::prev(border) : &*border;
}

bool Contains(const Intervals& intervals, std::string_view bytes) {
  const Interval* const next = IntervalAtOrAfter(intervals, bytes);
  return next != nullptr && next->min <= bytes;
}

std::string Inverted(std::string_view bytes) {
  std::string result(bytes);
  for (char& byte : result) byte = static_cast<char>(~byte);
  return result;
}

// A bound can be the beginning of encodings, also of the other bound. Inverted, they still begin with it.
Intervals Inverted(const Intervals& intervals) {
  Intervals result;
  result.reserve(intervals.size());
  for (const Interval& one : intervals) {
    Interval inverted{one.point ? Inverted(one.min) : EndOfPrefix(Inverted(one.max)), EndOfPrefix(Inverted(one.min)),
                      one.point};
    if (inverted.min < inverted.max) result.push_back(std::move(inverted));
  }
  std::ranges::reverse(result);
  return result;
}

std::string ToString(const Interval& interval) {
  const auto [min, after_min] = BoundText(interval.min);
  const auto [max, after_max] = interval.point ? std::pair(min, true) : BoundText(interval.max);
  return StrCat(after_min ? "(" : "[", min, ", ", max, after_max ? "]" : ")");
}

}  // namespace terrane::search
