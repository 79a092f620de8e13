// Gives filters and indexes their searches of places.
#pragma once

namespace terrane::geo {

// Sets document::geo_library.
void Install();

}  // namespace terrane::geo
