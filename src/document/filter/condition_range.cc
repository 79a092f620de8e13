#include "document/filter/condition_range.h"

#include <algorithm>
#include <limits>
#include <string>
#include <utility>
#include <vector>

#include "document/key_encoding.h"

namespace terrane::document {
namespace {

// The encodings that a filter compares with `value`: those of its type rank.
KeyRange Bracket(ValueView value) {
  uint8_t first = static_cast<uint8_t>(EncodeKey(value)[0]);
  uint8_t last = first;
  if (value.IsNumber()) {
    first = static_cast<uint8_t>(EncodeKey(Value::Double(std::numeric_limits<double>::quiet_NaN()))[0]);
    last = static_cast<uint8_t>(EncodeKey(Value::Int32(1))[0]);
  }
  return {std::string(1, static_cast<char>(first)), std::string(1, static_cast<char>(last + 1))};
}

}  // namespace

KeyRange EncodedRange(const FieldCondition& condition) {
  using Op = FieldCondition::Op;
  if (condition.values.empty()) return {"", ""};
  const ValueView value = condition.values[0];
  if (condition.op == Op::kEqual || condition.op == Op::kIn) {
    std::vector<std::string> keys;
    keys.reserve(condition.values.size());
    for (const Value& one : condition.values) keys.push_back(EncodeKey(one));
    const auto [first, last] = std::ranges::minmax_element(keys);
    return {*first, PrefixEnd(*last)};
  }
  // MinKey and MaxKey compare with values of every type.
  const bool any_type = value.type() == Type::kMinKey || value.type() == Type::kMaxKey;
  KeyRange range = any_type ? KeyRange() : Bracket(value);
  const std::string encoded = EncodeKey(value);
  switch (condition.op) {
    case Op::kGreater:
      return range.Intersect({*PrefixEnd(encoded), std::nullopt});
    case Op::kGreaterOrEqual:
      return range.Intersect({encoded, std::nullopt});
    case Op::kLess:
      return range.Intersect({"", encoded});
    case Op::kLessOrEqual:
      return range.Intersect({"", PrefixEnd(encoded)});
    case Op::kEqual:
    case Op::kIn:
      break;
  }
  return range;
}

}  // namespace terrane::document
