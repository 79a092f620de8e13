#include "cluster/routing/unique_values.h"

#include <xxhash.h>

#include <utility>

#include "common/base/status.h"

namespace terrane::routing {

uint64_t UniqueValues::Value::Hash() const {
  return XXH3_64bits_withSeed(encoded.data(), encoded.size(), index);
}

absl::StatusOr<UniqueValues> UniqueValues::Of(const google::protobuf::RepeatedPtrField<v1::Index>& indexes) {
  UniqueValues values;
  for (const v1::Index& index : indexes) {
    TERRANE_ASSIGN_OR_RETURN(document::IndexKey key, document::IndexKey::Of(index));
    values.keys_.push_back(std::move(key));
  }
  return values;
}

std::vector<UniqueValues::Value> UniqueValues::In(std::string_view document) const {
  std::vector<Value> found;
  for (size_t index = 0; index < keys_.size(); ++index) {
    absl::StatusOr<document::IndexKey::Entries> entries = keys_[index].EntriesOf(document);
    if (!entries.ok()) continue;
    for (std::string& encoded : entries->values) found.push_back({.index = index, .encoded = std::move(encoded)});
  }
  return found;
}

}  // namespace terrane::routing
