#include "document/filter/whole_part.h"

#include <cmath>

#include "document/expression/plain_numbers.h"
#include "document/number.h"

namespace terrane::document {

std::optional<int64_t> WholePartOf(ValueView value) {
  if (value.type() == Type::kDouble) {
    const double number = std::trunc(value.AsDouble());
    if (number >= -0x1p63 && number < 0x1p63) return static_cast<int64_t>(number);
    return std::nullopt;
  }
  if (value.type() != Type::kDecimal128) return AsInteger(value);
  DecimalParts parts = TakeApart(value.AsDecimal128());
  if (parts.kind != DecimalParts::Kind::kFinite) return std::nullopt;
  for (; parts.exponent < 0 && parts.coefficient > 0; ++parts.exponent) parts.coefficient /= 10;
  if (parts.coefficient == 0) return 0;
  return Value::Decimal(PutTogether(parts)).view().ToInt64();
}

}  // namespace terrane::document
