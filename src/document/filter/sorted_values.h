// Sorts the values of $in. A request parses its filter more than once, and such a list may be most of it. Pure.
#pragma once

#include <span>
#include <vector>

#include "document/value.h"

namespace terrane::document {

// Copies of the values in the order of Compare.
std::vector<Value> SortedCopiesOf(std::span<const ValueView> values);

}  // namespace terrane::document
