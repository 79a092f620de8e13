#include "document/filter/sorted_values.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstdint>
#include <string_view>

#include "document/bytes.h"
#include "document/expression/plain_numbers.h"

namespace terrane::document {
namespace {

// A value with a smaller hint is less. Equal hints say nothing.
struct HintedValue {
  uint64_t hint;
  ValueView value;
};

constexpr uint64_t kSignOfHint = uint64_t{1} << 63U;

uint64_t HintOfNumber(ValueView value) {
  const double number = NearestDoubleOf(value);
  if (std::isnan(number)) return 0;
  const auto bits = std::bit_cast<uint64_t>(number == 0 ? 0.0 : number);
  return number < 0 ? ~bits : bits | kSignOfHint;
}

std::string_view OrderedBytesOf(ValueView value) {
  return value.type() == Type::kString ? value.AsString() : value.bytes();
}

// The first eight bytes after those that all values have in common.
void HintByBytes(std::span<HintedValue> all) {
  std::string_view common = OrderedBytesOf(all[0].value);
  for (const HintedValue& one : all) {
    const std::string_view bytes = OrderedBytesOf(one.value);
    if (bytes.starts_with(common)) continue;
    common = common.substr(0, static_cast<size_t>(std::ranges::mismatch(common, bytes).in1 - common.begin()));
  }
  for (HintedValue& one : all) {
    std::array<char, sizeof(uint64_t)> first{};
    OrderedBytesOf(one.value).copy(first.data(), first.size(), common.size());
    one.hint = LoadBig<uint64_t>({first.data(), first.size()});
  }
}

// Long lists have values of one kind. Others keep the hint 0.
void AddHints(std::span<HintedValue> all) {
  const Type type = all[0].value.type();
  const auto is_plain_number = [](const HintedValue& one) {
    return one.value.type() == Type::kDouble || AsInteger(one.value).has_value();
  };
  const bool has_one_type =
      std::ranges::all_of(all, [type](const HintedValue& one) { return one.value.type() == type; });
  if (std::ranges::all_of(all, is_plain_number)) {
    for (HintedValue& one : all) one.hint = HintOfNumber(one.value);
  } else if (has_one_type && type == Type::kDate) {
    for (HintedValue& one : all) one.hint = static_cast<uint64_t>(one.value.AsDateMs()) ^ kSignOfHint;
  } else if (has_one_type && (type == Type::kString || type == Type::kObjectId)) {
    HintByBytes(all);
  } else if (has_one_type && type == Type::kBinary) {  // the length decides first
    const size_t size = all[0].value.bytes().size();
    if (std::ranges::all_of(all, [size](const HintedValue& one) { return one.value.bytes().size() == size; }))
      HintByBytes(all);
  }
}

}  // namespace

std::vector<Value> SortedCopiesOf(std::span<const ValueView> values) {
  if (values.empty()) return {};
  std::vector<HintedValue> all;
  all.reserve(values.size());
  for (const ValueView value : values) all.push_back({.hint = 0, .value = value});
  AddHints(all);
  const auto less = [](const HintedValue& a, const HintedValue& b) {
    return a.hint != b.hint ? a.hint < b.hint : CompareQuickly(a.value, b.value) < 0;
  };
  if (!std::ranges::is_sorted(all, less)) std::ranges::sort(all, less);
  std::vector<Value> sorted;
  sorted.reserve(all.size());
  for (const HintedValue& one : all) sorted.emplace_back(one.value);
  return sorted;
}

}  // namespace terrane::document
