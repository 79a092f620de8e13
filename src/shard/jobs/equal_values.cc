#include "shard/jobs/equal_values.h"

#include <string>

namespace terrane::shard {

absl::Status FindEqualValues(const storage::ReadView& view, CopyId copy, const CopyIndex& index,
                             const EqualValuesSearch& search) {
  constexpr size_t kEntriesOfASlice = 10'000;
  constexpr size_t kBytesOfASlice = 100'000;
  std::string values, shard_key, id;  // of the entry before
  const auto cursor = view.IndexEntries(copy, index.prefix(), KeyRange());
  for (size_t visited = 1; cursor->Valid(); cursor->Next(), ++visited) {
    if (visited % kEntriesOfASlice == 0 && !search.worked(kBytesOfASlice)) return absl::CancelledError("stopping");
    const EntryPlace entry = EntryAt(*cursor);
    if (!search.counts(entry.shard_key)) continue;
    if (!id.empty() && entry.values == values && !search.found({values, shard_key, id}, entry)) return absl::OkStatus();
    values = entry.values;
    shard_key = entry.shard_key;
    id = entry.id;
  }
  return cursor->status();
}

}  // namespace terrane::shard
