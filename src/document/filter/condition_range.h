// The encodings (key_encoding.h) of the values that meet a condition. Shard keys and indexes are searched with them.
// Pure, thread-safe.
#pragma once

#include "common/base/key_range.h"
#include "document/filter.h"

namespace terrane::document {

// Contains the encoding of each value that meets the condition, and of few others. For kIn, the range reaches from the
// least value to the greatest one.
KeyRange EncodedRange(const FieldCondition& condition);

}  // namespace terrane::document
