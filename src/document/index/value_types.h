// An index entry has the same bytes for 7, 7L and 7.0. So a copy notes which types the fields of an index have had. Mostly that
// leaves one type for a value, and then a query needs no document to get it. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "document/value.h"

namespace terrane::document {

// Four bits for each of the first 16 fields: an int, a long, a whole double, and a decimal, symbol or -0.0. They are stored.
using ValueTypes = uint64_t;
inline constexpr ValueTypes kAnyValueTypes = UINT64_MAX;

ValueTypes TypesOfValue(ValueView value, size_t part);

// Appends a BSON element with exactly the value that the document has. `stored` is that value in an entry, not inverted.
// False: the entry does not tell, as for null, which may be a missing field. `bson` is then undefined.
bool AppendStoredValue(std::string_view name, std::string_view stored, ValueTypes types, size_t part,
                       std::string* bson);

}  // namespace terrane::document
