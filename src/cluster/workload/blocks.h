// The record of a query shape that an operator has blocked, and the checks of what operators send. Pure.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "cluster/workload/tally.h"
#include "terrane/v1/metadata_state.pb.h"
#include "terrane/v1/workload.pb.h"

namespace terrane::workload {

inline constexpr size_t kMostBlocks = 1000;         // each change sends all of them to all proxies
inline constexpr size_t kLongestBlockReason = 200;  // in bytes

// 12 hex digits for KeyOf(shape). Blocks are stored under it, so it is the same in all processes and versions.
std::string IdOfShapeKey(std::string_view key);

// Both return kInvalidArgument.
absl::Status CheckShapeId(std::string_view id);
absl::Status CheckBlockReason(std::string_view reason);

// A block for the counted shape with this id, without reason and time. kNotFound: the tally has no such shape.
// kInvalidArgument: the shape stands for no query.
absl::StatusOr<v1::QueryBlock> BlockOfShape(const Tally& tally, std::string_view id);
// Has only the fields that KeyOf reads.
v1::QueryShape ShapeOfBlock(const v1::QueryBlock& block);

}  // namespace terrane::workload
