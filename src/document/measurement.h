// A document of a time series. Pure.
#pragma once

#include <string>
#include <string_view>

namespace terrane::document {

// Sorts the fields of all objects in `meta_field` by their names, as MongoDB does with a new measurement. So one series has
// one value there, however a program orders the fields. A damaged document stays as it is.
std::string WithSortedMeta(std::string_view bson, std::string_view meta_field);

}  // namespace terrane::document
