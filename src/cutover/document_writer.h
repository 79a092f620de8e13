// Writes many documents of one collection, in several requests at a time.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "client/client.h"
#include "document/value.h"

namespace terrane::cutover {

struct DocumentWrite {
  enum class Kind { kInsert, kReplace, kDelete };
  Kind kind = Kind::kInsert;
  document::Value id;
  std::string document;
  // The outcome.
  bool changed = false;  // for certain
  absl::Status refusal;  // kAlreadyExists for a duplicate, else kInvalidArgument
};

// Does the writes in any order. An error means that some have an unknown outcome. kAborted: the collection's write gate
// has another number than `writer`.
absl::Status WriteDocuments(client::Client& terrane, const std::string& collection, uint64_t writer,
                            std::vector<DocumentWrite>* writes);

}  // namespace terrane::cutover
