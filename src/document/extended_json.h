// MongoDB Extended JSON, in which people read and write documents.
//
// Reads the canonical and the relaxed form of version 2: $oid $date $numberInt $numberLong $numberDouble $numberDecimal
// $binary $uuid $regularExpression $timestamp $code $scope $symbol $dbPointer $minKey $maxKey $undefined. Also reads
// what version 1 wrote differently: {"$date": 1706702400000}, {"$binary": "..", "$type": "03"}, {"$regex": "..",
// "$options": "i"}. A wrapper with wrong content is refused. Whole numbers become int32 or int64, or double if they are
// too large for that. All other numbers become double. Names and their order are kept.
//
// The reader is our own, on top of RapidJSON's tokens. libbson's reader refuses {"$type": 2}, turns {"$regex": ..} into
// a value, and reads "abc" as a decimal NaN.
//
// Pure, thread-safe, never blocks. Uses a limited amount of stack for any input.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "document/value.h"

namespace terrane::document {

enum class JsonMode {
  // A document to store. No name may occur twice at the top level.
  kDocument,
  // A filter or projection: $type, $regex, $gt and so on are operators. A regular expression as a value is written
  // {"$regularExpression": ..}.
  kQuery,
  // An update: like kQuery, but the values of all operators except $pull are read as in documents.
  kUpdate,
};

// Reads one document. The result passes ValidateStrictStructure; for kDocument also ValidateStrictDocument. An error names
// line and column, both counted from 1, and what was expected: `not JSON at column 29: NaN (write {"$numberDouble":
// "NaN"})`. The line is left out if the text has only one. `first_column` > 0 means that the text is part of a file and
// begins at this column; then the line is always named.
absl::StatusOr<std::string> DocumentFromJson(std::string_view json, JsonMode mode = JsonMode::kDocument,
                                             int64_t first_line = 1, int64_t first_column = 0);

// Reads one document, an array of documents, or documents one after the other.
absl::StatusOr<std::vector<std::string>> DocumentsFromJson(std::string_view json, JsonMode mode = JsonMode::kDocument);

// Reads any single value.
absl::StatusOr<Value> ValueFromJson(std::string_view json, JsonMode mode = JsonMode::kDocument);

// JSON for people, on one line: {"_id": 4711, "customer": "c-17"}. Reading it again gives equal numbers, but perhaps of
// other types.
std::string ToRelaxedJson(std::string_view bson);
std::string ToRelaxedJson(ValueView value);
// Exact JSON: DocumentFromJson returns the same bytes. Extended JSON cannot express the payload of a NaN, a document that
// looks like a wrapper, and what ValidateStrictDocument refuses. The options of regular expressions are put into
// alphabetical order. In both forms, U+FFFD stands for each byte that is not UTF-8.
std::string ToCanonicalJson(std::string_view bson);
std::string ToCanonicalJson(ValueView value);

}  // namespace terrane::document
