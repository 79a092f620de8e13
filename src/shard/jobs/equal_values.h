// Finds documents that have the same values in an index. Blocks.
#pragma once

#include <cstddef>
#include <functional>
#include <string_view>

#include "absl/status/status.h"
#include "shard/state/indexes.h"
#include "storage/read_view.h"

namespace terrane::shard {

struct EqualValuesSearch {
  // Whether the documents with this shard key take part.
  std::function<bool(std::string_view)> counts;
  // Is told of work, in bytes as if they were copied. May wait. False ends the search with kCancelled.
  std::function<bool(size_t)> worked;
  // Gets each entry that has the values of the one before it, and that one. False ends the search.
  std::function<bool(const EntryPlace& before, const EntryPlace& entry)> found;
};

absl::Status FindEqualValues(const storage::ReadView& view, CopyId copy, const CopyIndex& index,
                             const EqualValuesSearch& search);

}  // namespace terrane::shard
