// Cuts off the fraction of a number, as $mod does with its operands and with the field.
#pragma once

#include <cstdint>
#include <optional>

#include "document/value.h"

namespace terrane::document {

// nullopt: the value is no number, is not finite, or does not fit.
std::optional<int64_t> WholePartOf(ValueView value);

}  // namespace terrane::document
