// What a search knows about a match: its score or distance. On its way through a pipeline, a document carries that as its
// first field, which $meta reads. No client sees the field. Pure.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "document/value.h"

namespace terrane::document {

inline constexpr std::string_view kMetaField = "\x01meta";
inline constexpr std::string_view kScorePath = "\x01meta.textScore";
inline constexpr std::string_view kDistancePath = "\x01meta.geoNearDistance";
// In a filter: the matches leave their shard with the field.
inline constexpr std::string_view kWithMetaOperator = "$withMeta";
std::string WantingMeta(std::string_view filter);

// The whole element; empty: the document has none.
inline std::string_view MetaOf(std::string_view document) {
  constexpr size_t kFirstName = 5;
  if (document.size() <= kFirstName || document[kFirstName] != kMetaField[0]) return {};
  const Field first = *Fields(document).begin();
  return first.name == kMetaField ? first.element : std::string_view();
}
void DropMeta(std::string* document);
// Replaces the field by this element, unless that is empty.
void SetMeta(std::string_view element, std::string* document);

// The path for the operand of $meta.
absl::StatusOr<std::string> PathOfMeta(ValueView keyword);

struct MetaUse {
  bool score = false;
  bool distance = false;
  bool any() const { return score || distance; }
};
// Of a sort, a projection or a pipeline, without its pipelines over other collections.
MetaUse MetaUsedBy(std::string_view bson);

}  // namespace terrane::document
