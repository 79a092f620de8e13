// Checks bytes from outside. The rest of this library accepts only what has passed these checks.
//
// They accept what MongoDB stores. So names and texts may have bytes that are not UTF-8, a name may occur several times,
// and the elements of an array may have any names. Of several fields with one name, a path means the first.
//
// Pure, thread-safe, never blocks. Uses a fixed amount of stack, however deeply the input is nested. Errors are
// kInvalidArgument and name the path of the field ("field 'items.3.paid': bool is neither 0 nor 1").
#pragma once

#include <optional>
#include <string_view>

#include "absl/status/status.h"
#include "document/value.h"

namespace terrane::document {

// For filters, updates and other documents that are not stored. Accepts BSON of at most kMaxDocumentBytes and
// kMaxRequestNesting levels: the lengths fit, all types are known, strings end with NUL, and booleans are 0 or 1.
absl::Status ValidateStructure(std::string_view bson);

// For a message that wraps documents. Like ValidateStructure, but of any size and with 20 levels more.
absl::Status ValidateEnvelope(std::string_view bson);

// For documents to store. Like ValidateStructure, but with at most kMaxNesting levels, and `_id` must not be an array, a
// regular expression or undefined. `known` is empty or a valid document, such as the version before an update. Values
// that have stayed at their places are not checked again.
absl::Status ValidateDocument(std::string_view bson, std::string_view known = {});

// For what is made from JSON or CSV, and for definitions such as the key of an index. Programs below kVersion02Level
// demand it of everything. Like ValidateStructure, and in addition: at most kMaxStrictNesting levels, names and texts are
// UTF-8, array keys are "0", "1", ... in order, and binData of subtype 2 begins with its length.
absl::Status ValidateStrictStructure(std::string_view bson);
// Like ValidateStrictStructure and ValidateDocument together, and no name occurs twice at the top level.
absl::Status ValidateStrictDocument(std::string_view bson);
// The same for a valid document that is to be stored below kVersion02Level. The error says what helps.
absl::Status ValidateForOlderVersions(std::string_view bson);

// Whether all names and strings in this valid value are UTF-8.
bool HasOnlyUtf8(ValueView value);

// A name that several fields of this valid document have. Does not look into the fields.
std::optional<std::string_view> RepeatedName(std::string_view bson);

}  // namespace terrane::document
