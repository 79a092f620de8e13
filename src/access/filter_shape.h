// Shows a filter or pipeline without the data in it, for logs and for the list of running requests. Pure.
#pragma once

#include <string>
#include <string_view>

namespace terrane::access {

// {"age": {"$gt": ?}}. `filter` is BSON or, with `json`, extended JSON, as the client has sent it; it may be damaged. The
// result is valid UTF-8 of at most about 500 bytes.
std::string ShapeOf(std::string_view filter, bool json);

// The text as valid UTF-8, cut after about `longest` bytes.
std::string Excerpt(std::string_view text, size_t longest = 200);

}  // namespace terrane::access
