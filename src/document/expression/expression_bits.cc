// The bits of whole numbers, and the halves of a timestamp: $bitAnd $bitOr $bitXor $bitNot $tsSecond $tsIncrement.
#include <cstdint>
#include <functional>

#include "document/expression/expression_functions.h"

namespace terrane::document::expression {
namespace {

// The result is a long if an operand is.
template <typename Combine>
Result CombineBits(const Call& call, int64_t bits, Combine combine) {
  bool is_long = false;
  for (const Operand& value : call.operands()) {
    if (IsNullish(value)) return Call::Null();
    if (value->type() != Type::kInt32 && value->type() != Type::kInt64) return call.Needs("an int or a long", value);
    is_long = is_long || value->type() == Type::kInt64;
    bits = combine(bits, value->AsInt64());
  }
  return is_long ? call.Int64(bits) : call.Int32(static_cast<int32_t>(bits));
}

Result HalfOfTimestamp(const Call& call, int shift) {
  if (IsNullish(call[0])) return Call::Null();
  if (call[0]->type() != Type::kTimestamp) return call.Needs("a timestamp", call[0]);
  return call.Int64(static_cast<uint32_t>(call[0]->AsTimestamp() >> shift));
}

}  // namespace

Result BitAnd(const Call& call) {
  return CombineBits(call, -1, std::bit_and<>());
}
Result BitOr(const Call& call) {
  return CombineBits(call, 0, std::bit_or<>());
}
Result BitXor(const Call& call) {
  return CombineBits(call, 0, std::bit_xor<>());
}
Result BitNot(const Call& call) {
  return CombineBits(call, -1, std::bit_xor<>());
}
Result TsSecond(const Call& call) {
  return HalfOfTimestamp(call, 32);
}
Result TsIncrement(const Call& call) {
  return HalfOfTimestamp(call, 0);
}

}  // namespace terrane::document::expression
