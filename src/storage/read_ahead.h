// Internal: lets a second core read and decompress the documents of a long scan, while the first one works on them.
#pragma once

#include <memory>

#include "storage/read_view.h"

namespace terrane::storage {

// Gives the same as `cursor`. A thread begins after some MiB without a seek, unless half of the cores have one already, or
// the documents are large and in the cache.
std::unique_ptr<DocumentCursor> ReadAhead(std::unique_ptr<DocumentCursor> cursor);

}  // namespace terrane::storage
