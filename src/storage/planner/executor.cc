#include "storage/planner/executor.h"

#include "storage/planner/operators.h"

namespace terrane::search {

int Compare(const PlaceView& a, const PlaceView& b, bool descending_keys) {
  if (const int fields = a.fields.compare(b.fields); fields != 0) return fields;
  int keys = a.shard_key.compare(b.shard_key);
  if (keys == 0) keys = a.id.compare(b.id);
  return descending_keys ? -keys : keys;
}

absl::StatusOr<std::string_view> DocumentOf(const Row& row) {
  return row.document.empty() ? row.fetcher->Fetch(row.place) : row.document;
}

}  // namespace terrane::search
