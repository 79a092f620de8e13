// Parses the geo operators of filters, as GeoLibrary says. Pure.
#pragma once

#include <memory>
#include <string_view>

#include "document/search/geo_library.h"

namespace terrane::geo {

absl::StatusOr<std::shared_ptr<const document::GeoSearch>> ParseRegion(std::string_view op,
                                                                       document::ValueView operand);
absl::StatusOr<std::shared_ptr<const document::NearSearch>> ParseNear(std::string_view operators);

}  // namespace terrane::geo
