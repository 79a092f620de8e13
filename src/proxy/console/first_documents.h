// The query box of the console.
#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "proxy/document_handlers.h"

namespace terrane::console {

// Runs the find, and returns {"documents": [TEXT, ...], "more": BOOL} with up to 50 documents as extended JSON. Long ones
// are cut. Blocks until the call's deadline at most.
absl::StatusOr<std::string> FirstDocuments(const proxy::DocumentHandlers& handlers, const frames::Call& call,
                                           const v1::FindRequest& find);

}  // namespace terrane::console
