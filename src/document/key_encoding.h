// Encodes values as bytes. memcmp orders the encodings like Compare() orders the values. Documents, indexes and routes
// are sorted by them.
//
// They are stored on disk and sent between processes, so the encoding never changes without a new format version.
//
//   value := tag, body. No encoding is a prefix of another one, so encodings can be concatenated.
//
//   tag   type                 body
//   0x05  minKey               none
//   0x08  undefined            none
//   0x0A  null                 none
//   0x10  NaN                  none
//   0x11  negative number      like a positive number, with all bits inverted
//   0x12  zero                 none
//   0x13  positive number      the greatest double <= the number, perhaps infinity (8); then 0x00 if it equals the
//                              number, or else 0x01, the decimal exponent + 7000 (2) and a 34-digit coefficient (16)
//   0x20  string, symbol       the text with 0x00 written as 00 FF, then 00 01
//   0x28  document             for each field: its tag, its name (as a string), its body; then 0x00. For a number the
//                              first tag is 0x10, and its real tag follows the name
//   0x30  array                the values, then 0x00
//   0x38  binary               length (4), subtype (1), data
//   0x40  objectId             12 bytes
//   0x48  bool                 0x00 or 0x01
//   0x50  date                 8 bytes, with the sign bit inverted
//   0x54  timestamp            8 bytes
//   0x58  regex                pattern and options, each as a string
//   0x5C  dbPointer            length of the namespace (4), namespace, id (12)
//   0x60  code                 as a string
//   0x64  code with scope      code as a string, then the scope like a document's body
//   0xF0  maxKey               none
//
// All integers are big endian.
//
// Pure and thread-safe. Values must come from validated documents.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "document/value.h"

namespace terrane::document {

// Appends the encoding. Two encodings are the same if and only if the values are equal. So 7, 7L, 7.0 and decimal 7.00
// are the same `_id`.
void AppendKey(ValueView value, std::string* out);
std::string EncodeKey(ValueView value);

// Removes one value from the beginning of `*rest` and returns it. It equals the value that was encoded, but a number
// may have another type, and a symbol becomes a string. kDataLoss: the bytes are not an encoding. `*rest` is then
// undefined.
absl::StatusOr<Value> DecodeKey(std::string_view* rest);

// The number in one whole encoding, if a double has it exactly and it is not NaN. Much cheaper than DecodeKey.
std::optional<double> DoubleOfKey(std::string_view encoded);
// The same for a string without NUL.
std::optional<std::string_view> TextOfKey(std::string_view encoded);

// Returns the size of the first encoding. kDataLoss as above.
absl::StatusOr<size_t> KeySize(std::string_view bytes);

// The same for bytes that are known to be right; they are not checked. `inverted`: all their bits are inverted.
size_t TrustedKeySize(std::string_view bytes, bool inverted);

// The smallest string that is greater than all strings with this prefix. nullopt: there is none, because all bytes are
// 0xFF. All keys with the prefix lie in [prefix, PrefixEnd(prefix)).
std::optional<std::string> PrefixEnd(std::string_view prefix);

}  // namespace terrane::document
