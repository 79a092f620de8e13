// Makes documents of the closed side equal to those of the open side. It reads them as they are now, so each call may be
// repeated at any time.
#pragma once

#include <span>
#include <vector>

#include "tools/cutover/differences.h"
#include "tools/cutover/mongodb/side.h"

namespace terrane::cutover::mongodb {

// The most documents that are read together by their ids.
inline constexpr size_t kIdsInABatch = 1000;

// One collection on both sides. All of it outlives the calls, which are thread-safe.
struct Copier {
  using Problems = std::vector<Problem>;
  using TakeBoth = std::function<absl::Status(std::span<const document::Value>, Documents&, Documents&)>;

  Side& origin;
  const Schema& from;
  Side& target;
  const Schema& to;

  // Each adds the documents that the target refuses to `problems`.
  absl::Status Sync(std::span<const document::Value> ids, Problems* problems) const;
  // For documents of the origin that the target probably lacks.
  absl::Status Insert(const DocumentViews& documents, Problems* problems) const;
  absl::Status Delete(const DocumentViews& documents_of_target) const;

  // The ids of those documents of the origin that the target lacks or has otherwise.
  absl::StatusOr<Ids> Unequal(const DocumentViews& documents) const;
  // The ids of those documents of the target that the origin lacks.
  absl::StatusOr<Ids> Surplus(const DocumentViews& ids_of_target) const;
  // Calls `take` with batches of limited size: the ids, their documents in the origin, and those in the target.
  absl::Status ReadBoth(std::span<const document::Value> ids, const TakeBoth& take) const;
};

// The writes that turn `stored` into `wanted`. Inserts are in the order of `ids`. A document is known by its `_id` and by
// the fields of the target's `shard_key`, each with its type. Pure.
std::vector<DocumentWrite> WritesToEqual(std::span<const document::Value> ids, Documents wanted,
                                         const Documents& stored, std::string_view shard_key);

}  // namespace terrane::cutover::mongodb
