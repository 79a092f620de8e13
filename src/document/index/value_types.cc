#include "document/index/value_types.h"

#include <cmath>
#include <optional>

#include "document/bytes.h"
#include "document/index/long_values.h"
#include "document/key_encoding.h"

namespace terrane::document {
namespace {

constexpr ValueTypes kHadInt = 1, kHadLong = 2, kHadWholeDouble = 4, kHadRareType = 8, kTypesOfPart = 15;
constexpr size_t kTypeBits = 4, kTypedParts = 16;

bool FitsLong(double number) {
  return std::trunc(number) == number && number >= -0x1p63 && number < 0x1p63;
}

ValueTypes TypeBitOf(ValueView value) {
  switch (value.type()) {
    case Type::kInt32:
      return kHadInt;
    case Type::kInt64:
      return kHadLong;
    case Type::kDouble:
      if (value.AsDouble() == 0 && std::signbit(value.AsDouble())) return kHadRareType;
      return FitsLong(value.AsDouble()) ? kHadWholeDouble : 0;
    case Type::kDecimal128:
    case Type::kSymbol:
      return kHadRareType;
    default:
      return 0;
  }
}

template <typename Number>
bool AppendNumberAs(Type type, std::string_view name, Number number, std::string* bson) {
  AppendElementHead(static_cast<uint8_t>(type), name, bson);
  AppendLittle(number, bson);
  return true;
}

bool AppendWholeNumber(std::string_view name, int64_t number, ValueTypes had, std::string* bson) {
  if (number < INT32_MIN || number > INT32_MAX) had &= ~kHadInt;
  if (had == kHadInt) return AppendNumberAs(Type::kInt32, name, static_cast<int32_t>(number), bson);
  if (had == kHadLong) return AppendNumberAs(Type::kInt64, name, number, bson);
  return had == kHadWholeDouble && AppendNumberAs(Type::kDouble, name, static_cast<double>(number), bson);
}

}  // namespace

ValueTypes TypesOfValue(ValueView value, size_t part) {
  return part < kTypedParts ? TypeBitOf(value) << (kTypeBits * part) : 0;
}

bool AppendStoredValue(std::string_view name, std::string_view stored, ValueTypes types, size_t part,
                       std::string* bson) {
  if (stored.size() > kWholeValueBytes) return false;
  const ValueTypes had = part < kTypedParts ? types >> (kTypeBits * part) & kTypesOfPart : kTypesOfPart;
  const bool is_usual = (had & kHadRareType) == 0;
  if (const std::optional<double> number = DoubleOfKey(stored)) {
    if (FitsLong(*number)) return AppendWholeNumber(name, static_cast<int64_t>(*number), had, bson);
    return is_usual && AppendNumberAs(Type::kDouble, name, *number, bson);
  }
  if (const std::optional<std::string_view> text = TextOfKey(stored); text && is_usual) {
    AppendElementHead(static_cast<uint8_t>(Type::kString), name, bson);
    AppendLittle(static_cast<uint32_t>(text->size() + 1), bson);
    bson->append(*text).push_back('\0');
    return true;
  }
  const absl::StatusOr<Value> value = DecodeKey(&stored);
  if (!value.ok()) return false;
  const Type type = value->type();
  // No double has this long.
  const bool is_certain = type == Type::kString || type == Type::kInt64
                              ? is_usual
                              : type == Type::kObjectId || type == Type::kDate || type == Type::kBool ||
                                    type == Type::kTimestamp || type == Type::kBinary;
  if (!is_certain) return false;
  AppendElementHead(static_cast<uint8_t>(type), name, bson);
  bson->append(value->view().bytes());
  return true;
}

}  // namespace terrane::document
