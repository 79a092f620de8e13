// $bitsAllSet, $bitsAllClear, $bitsAnySet and $bitsAnyClear.
#include <algorithm>
#include <utility>

#include "common/base/error_kind.h"
#include "document/filter/filter_node.h"

namespace terrane::document {
namespace {

// A byte of a mask that is not 0. A list of positions can name bit 2^31.
struct MaskByte {
  uint32_t place;
  uint8_t bits;
};
using BitMask = std::vector<MaskByte>;

BitMask MaskOfBytes(std::string_view bytes) {
  BitMask mask;
  for (size_t i = 0; i < bytes.size(); ++i) {
    if (bytes[i] != 0) mask.push_back({static_cast<uint32_t>(i), static_cast<uint8_t>(bytes[i])});
  }
  return mask;
}

absl::StatusOr<BitMask> ParseBitMask(ValueView given) {
  if (given.type() == Type::kBinary) return MaskOfBytes(given.AsBinary());
  if (given.IsNumber()) {
    const int64_t number = given.ToInt64().value_or(-1);
    if (number < 0) return Invalid(ErrorKind::kBadSyntax, "needs a whole number from 0 to 2^63 - 1");
    return MaskOfBytes(Value::Int64(number).view().bytes());
  }
  if (given.type() != Type::kArray)
    return InvalidArgument("needs a number, binary data or an array of positions: it is of type ",
                           TypeName(given.type()));
  BitMask mask;
  for (const Field& element : Fields(given.AsDocument())) {
    const int64_t position = element.value.ToInt64().value_or(-1);
    if (position < 0 || position > INT32_MAX)
      return InvalidArgument("needs whole numbers from 0 to ", INT32_MAX, ", and element ", element.name, " is none");
    mask.push_back({static_cast<uint32_t>(position / 8), static_cast<uint8_t>(1U << (position % 8))});
  }
  return mask;
}

// Whether a bit of the mask is set in the bytes, or clear. `beyond` stands for all further bytes.
bool HasMaskedBit(const BitMask& mask, std::string_view bytes, uint8_t beyond, bool set) {
  return std::ranges::any_of(mask, [&](const MaskByte& one) {
    const uint8_t byte = one.place < bytes.size() ? static_cast<uint8_t>(bytes[one.place]) : beyond;
    return (byte & one.bits) != (set ? 0 : one.bits);
  });
}

}  // namespace

bool IsBitOperator(std::string_view op) {
  return op == "$bitsAllSet" || op == "$bitsAllClear" || op == "$bitsAnySet" || op == "$bitsAnyClear";
}

absl::StatusOr<ValueTest> ParseBitTest(std::string_view op, ValueView mask) {
  TERRANE_ASSIGN_OR_RETURN(BitMask parsed, ParseBitMask(mask));
  // All bits are set if none is clear.
  const bool any = op.starts_with("$bitsAny");
  const bool set = op.ends_with("Set") == any;
  return ValueTest([bits = std::move(parsed), any, set](ValueView value) {
    if (value.type() == Type::kBinary) return HasMaskedBit(bits, value.AsBinary(), 0, set) == any;
    const std::optional<int64_t> number = value.ToInt64();
    return number && HasMaskedBit(bits, Value::Int64(*number).view().bytes(), *number < 0 ? UINT8_MAX : 0, set) == any;
  });
}

}  // namespace terrane::document
