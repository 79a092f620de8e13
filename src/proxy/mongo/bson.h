// Short names for what all files of this library use to read and write BSON.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "document/builder.h"
#include "document/value.h"

namespace terrane::mongo {

using document::ArrayBuilder;
using document::Builder;
using document::Field;
using document::Fields;
using document::FindDirect;
using document::Type;
using document::Value;
using document::ValueView;

using Documents = std::vector<std::string>;

inline constexpr std::string_view kEmptyDocument("\5\0\0\0\0", 5);

// The first field of a document. Its name is empty if there is none.
inline Field FirstField(std::string_view bson) {
  const Fields::Iterator first = Fields(bson).begin();
  return first == std::default_sentinel ? Field() : *first;
}

// {name: value}
template <typename T>
Builder Object(std::string_view name, const T& value) {
  Builder object;
  object.Append(name, value);
  return object;
}

// A count as drivers expect it: 32 bits wide while it fits.
inline Value Narrow(int64_t count) {
  return count <= INT32_MAX ? Value::Int32(static_cast<int32_t>(count)) : Value::Int64(count);
}

}  // namespace terrane::mongo
