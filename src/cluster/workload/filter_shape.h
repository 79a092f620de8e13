// Shows a filter or pipeline without the data in it, for logs, statistics and the list of running requests. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "document/value.h"

namespace terrane::workload {

// The BSON of what a client has sent, as BSON or, with `json`, as extended JSON. `storage` may get its bytes. nullopt: it
// is damaged, or too much JSON to read it twice.
std::optional<std::string_view> ReadableBson(std::string_view sent, bool json, std::string* storage);
// For the operand of $exists.
bool AsksForPresence(document::ValueView operand);
// Whether all matches begin with the same text, so that they lie together in an index. The expression may be a string;
// `operators` is the document with `$regex` and `$options`.
bool HasFixedBeginning(document::ValueView regex, std::string_view operators = "");
// An array of documents has the same bytes as a document with the names "0", "1", ...
bool IsPipeline(std::string_view bson);

// {"age": {"$gt": ?}}. The result is valid UTF-8 of at most a few kB. `bson` must be valid.
void AppendShape(std::string_view bson, std::string* out);
// The same for what a client has sent.
std::string ShapeOf(std::string_view filter, bool json);

// The text as valid UTF-8, cut after about `longest` bytes.
std::string Excerpt(std::string_view text, size_t longest = 200);

// Appends an excerpt of the name as a JSON string.
void AppendQuoted(std::string_view name, std::string* out);

}  // namespace terrane::workload
