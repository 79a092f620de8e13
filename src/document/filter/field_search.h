// What a filter says of the encodings (key_encoding.h) of one field. Internal to the searches of indexes. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/key_range.h"
#include "document/filter.h"

namespace terrane::document {

struct FieldSearch {
  std::vector<std::string> points;  // the possible encodings
  std::optional<KeyRange> range;    // otherwise: a range of them
  std::optional<KeyRange> gap;      // a part of that range without matches
};
// `arrays`: the field can be or lie in an array, so different elements can meet different conditions.
FieldSearch SearchField(const Filter& filter, std::string_view path, bool arrays);

// The encodings of a descending field: all bits are inverted.
std::string Inverted(std::string bytes);
// A bound can be the beginning of encodings, all of which are then greater than it, also after the inversion.
KeyRange Inverted(const KeyRange& range);

// "items" of "items.sku".
std::string_view FirstComponent(std::string_view path);
// Whether a component of the path may be a position in an array.
bool HasNumber(std::string_view path);

}  // namespace terrane::document
