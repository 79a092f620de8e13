#include "cluster/workload/blocks.h"

#include <xxhash.h>

#include <algorithm>
#include <cstdint>

#include "absl/strings/ascii.h"
#include "cluster/workload/filter_shape.h"
#include "common/base/status.h"

namespace terrane::workload {
namespace {

constexpr size_t kDigitsOfShapeId = 12;
constexpr std::string_view kAlphabetOfShapeId = "0123456789abcdef";

}  // namespace

std::string IdOfShapeKey(std::string_view key) {
  uint64_t hash = XXH3_64bits(key.data(), key.size());
  std::string id(kDigitsOfShapeId, '0');
  for (size_t i = id.size(); i > 0; hash >>= 4U) id[--i] = kAlphabetOfShapeId[hash & 15U];
  return id;
}

absl::Status CheckShapeId(std::string_view id) {
  if (id.size() == kDigitsOfShapeId && id.find_first_not_of(kAlphabetOfShapeId) == std::string_view::npos)
    return absl::OkStatus();
  return InvalidArgument("\"", Excerpt(id), "\" is not the id of a shape; expected ", kDigitsOfShapeId,
                         " hex digits, as terrane queries shows them");
}

absl::Status CheckBlockReason(std::string_view reason) {
  if (reason.size() > kLongestBlockReason)
    return InvalidArgument("the reason has ", reason.size(), " bytes; expected at most ", kLongestBlockReason);
  // It reaches the logs and terminals of all clients.
  if (std::ranges::any_of(reason, [](unsigned char c) { return absl::ascii_iscntrl(c); }))
    return InvalidArgument("the reason must be one line, without control characters");
  return absl::OkStatus();
}

absl::StatusOr<v1::QueryBlock> BlockOfShape(const Tally& tally, std::string_view id) {
  for (const auto& [key, query] : tally.queries()) {
    if (IdOfShapeKey(key) != id) continue;
    const v1::QueryShape& shape = query.shape();
    // Only a getMore that has failed early counts under this name. A block would meet all cursors of the collection.
    if (shape.operation() == "getMore")
      return InvalidArgument("shape ", id, " is a getMore; block the query that opens the cursor");
    v1::QueryBlock block;
    block.set_id(std::string(id));
    block.set_operation(shape.operation());
    block.set_collection(shape.collection());
    block.set_filter(shape.filter());
    block.set_sort(shape.sort());
    block.set_collation(shape.collation());
    return block;
  }
  return NotFound("no counted query has the shape ", id, ". See terrane queries --limit 0");
}

v1::QueryShape ShapeOfBlock(const v1::QueryBlock& block) {
  v1::QueryShape shape;
  shape.set_operation(block.operation());
  shape.set_collection(block.collection());
  shape.set_filter(block.filter());
  shape.set_sort(block.sort());
  shape.set_collation(block.collation());
  return shape;
}

}  // namespace terrane::workload
