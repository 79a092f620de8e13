// How processes say that the metadata service has lost its data. They find it in each other's errors.
#pragma once

#include <string_view>

namespace terrane {

inline constexpr std::string_view kServiceIsBlank =
    "the metadata service has started without the data of its cluster. If that is lost: terrane metadata rebuild";

}  // namespace terrane
