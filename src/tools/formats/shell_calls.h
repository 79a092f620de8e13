// The functions with which MongoDB's shells write values, such as ObjectId and NumberLong. Pure, thread-safe.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace terrane::formats {

// Arguments and result are extended JSON, whose reader checks the content. nullopt: there is no such function, or it takes
// other arguments. That includes calls that would make up a value, such as ObjectId().
std::optional<std::string> JsonOfShellCall(std::string_view name, const std::vector<std::string>& arguments);

}  // namespace terrane::formats
