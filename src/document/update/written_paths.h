// The paths that an update has set or removed, as the events of MongoDB name them. Pure.
//
// They are stored, so their form never changes. It is BSON without the values, in the order of the new document:
//
//   {city: true, zip: false, items: {"2": {count: true}}, tags: {l: null}}
//
// true: set. false: removed. An object: the paths within that object or array. `l` in an array: it has become shorter. No
// field at all: the update counts as a replacement.
#pragma once

#include <string>
#include <string_view>

#include "document/update/update_tree.h"

namespace terrane::document {

// For operators, which have changed the tree.
std::string PathsOfOperators(const UpdateTree::Node& root);
// For a pipeline, which says only what the document has become.
std::string PathsOfDifferences(std::string_view before, std::string_view after);

bool IsReplacement(std::string_view paths);
// Returns {updatedFields: {"a.b": 1}, removedFields: ["c"], truncatedArrays: [{field: "d", newSize: 2}]}. With `explains`, also
// disambiguatedPaths: the parts of each path in which a name has a dot, or looks like the index of an array.
std::string DescribePaths(std::string_view paths, std::string_view after, bool explains);

}  // namespace terrane::document
