// Reads rows together with their documents. Copying in either direction and comparing all begin with this.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "client/client.h"
#include "tools/cutover/differences.h"
#include "tools/cutover/mysql/connection.h"
#include "tools/relational/model.h"

namespace terrane::cutover {

// The most documents that are read or written together.
inline constexpr size_t kBatchIds = 4000;

// All three outlive those who use them.
struct Sides {
  Connection& mysql;
  client::Client& terrane;
  const relational::Model& model;
  uint64_t writer = 0;  // the number of the tool, which Terrane's write gates check; 0 for an import
};

struct Pair {
  document::Value id;
  std::optional<relational::RowSet> rows;
  std::optional<std::string> stored;
  bool too_large = false;  // the rows could not be read
};

// Not thread-safe.
class PairReader {
 public:
  using Take = std::function<absl::Status(std::vector<Pair>&)>;

  // `dropped`: also read the columns that the mapping drops.
  PairReader(Sides sides, bool dropped)
      : sides_(sides), dropped_(dropped), sizes_(sides.model.shapes.size(), kBatchIds) {}

  // Calls `take` for batches of limited size. Each id gets a pair. So does each row that MySQL returns for it: asked for
  // `bob`, it also returns `Bob`, which is another document. The caller has begun a snapshot.
  absl::Status ForEachBatch(size_t collection, std::span<const document::Value> ids, const Take& take);

 private:
  const Sides sides_;
  const bool dropped_;
  std::vector<size_t> sizes_;  // of the batches of each collection
};

// The ids of the rows that meet a condition of selects.h.
absl::StatusOr<Ids> IdsOfRows(Connection& mysql, const relational::Shape& shape, const relational::Embedding* embedding,
                              std::string_view condition);
// Those of the ids that have no row.
absl::StatusOr<Ids> IdsWithoutRow(Connection& mysql, const relational::Shape& shape, const Ids& ids);

// Calls `take` for parts of at most `size` items, until one fails.
template <typename T, typename Take>
absl::Status InParts(std::span<const T> items, size_t size, const Take& take) {
  for (size_t at = 0; at < items.size(); at += size)
    TERRANE_RETURN_IF_ERROR(take(items.subspan(at, std::min(size, items.size() - at))));
  return absl::OkStatus();
}

// MariaDB turns a list of 1,000 values into a subquery, and MySQL stops using the index for very long conditions.
inline constexpr size_t kKeysInACondition = 800;

}  // namespace terrane::cutover
