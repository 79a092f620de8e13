// A document as it was before a change.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "common/base/ids.h"
#include "shard/state/indexes.h"

namespace terrane::shard {

struct OldVersion {
  DocumentPlace place() const { return {shard_key, id}; }
  size_t bytes() const { return shard_key.size() + id.size() + document.size(); }

  CollectionId collection;
  std::string shard_key;
  std::string id;
  uint64_t time = 0;     // at which the change counts
  std::string document;  // empty: there was none
};
using SharedVersion = std::shared_ptr<const OldVersion>;

}  // namespace terrane::shard
