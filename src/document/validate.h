// Checks bytes from outside. The rest of this library accepts only what has passed these checks.
//
// Pure, thread-safe, never blocks. Uses a fixed amount of stack, however deeply the input is nested. Errors are
// kInvalidArgument and name the path of the field ("field 'items.3.name': string is not UTF-8").
#pragma once

#include <string_view>

#include "absl/status/status.h"

namespace terrane::document {

// For filters, updates and other documents that are not stored. Accepts valid BSON of at most kMaxDocumentBytes and
// kMaxNesting levels: the lengths fit, all types are known, names and strings are UTF-8 (strings may contain NUL),
// booleans are 0 or 1, and array keys are "0", "1", ... in order.
absl::Status ValidateStructure(std::string_view bson);

// For a message that wraps documents. Like ValidateStructure, but of any size and with 20 levels more.
absl::Status ValidateEnvelope(std::string_view bson);

// For documents to store. Like ValidateStructure, and in addition no field name may occur twice at the top level, and
// `_id` must not be an array, a regular expression or undefined. `known` is empty or a valid document, such as the
// version before an update. Values that have stayed at their places are not checked again.
absl::Status ValidateDocument(std::string_view bson, std::string_view known = {});

}  // namespace terrane::document
