// Writes many documents of one collection, in several requests at a time.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "client/client.h"
#include "document/builder.h"
#include "document/value.h"

namespace terrane::cutover {

struct DocumentWrite {
  enum class Kind { kInsert, kReplace, kDelete };
  Kind kind = Kind::kInsert;
  document::Value id;
  std::string document;
  std::string key;  // BSON: the fields of the shard key besides `_id`, by their paths; may be empty
  // The outcome.
  bool changed = false;  // for certain
  absl::Status refusal;  // kAlreadyExists for a duplicate, else kInvalidArgument
};

struct WriteManner {
  uint64_t writer = 0;
  bool unchecked = false;   // documents may break the validator, and lack the shard key
  bool in_order = false;    // inserts keep their order
  bool exact_keys = false;  // filters ignore the collection's collation
};

// {_id: {$eq: ...}, ...}
document::Builder FilterOf(const DocumentWrite& write);

// Does the writes in any order. An error means that some have an unknown outcome. kAborted: the collection's write gate
// has another number than `writer`.
absl::Status WriteDocuments(client::Client& terrane, const std::string& collection, WriteManner manner,
                            std::vector<DocumentWrite>* writes);

}  // namespace terrane::cutover
