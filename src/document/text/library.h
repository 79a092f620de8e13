// Gives filters and indexes their searches of words.
#pragma once

namespace terrane::text {

// Sets document::text_library.
void Install();

}  // namespace terrane::text
