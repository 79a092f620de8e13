// The files of the console's page.
#pragma once

#include <optional>
#include <string_view>

namespace terrane::console {

// `path`: "/index.html". nullopt: there is no such file.
std::optional<std::string_view> PageFile(std::string_view path);

}  // namespace terrane::console
