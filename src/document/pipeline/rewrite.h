// Internal: makes a pipeline cheaper without changing its result.
//
// - The conditions of a $match move before stages that leave their fields as they are: $sort, $unwind, $project,
//   $addFields, $set, $unset and $lookup. Conditions that meet at a place become one $match.
// - They also pass renamed fields and the key of a $group, and enter a $unionWith or an unwound $lookup (passed_filter.h).
// - Those with $expr move too, but not to where they could fail for more documents (failing_filter.h).
// - A step that only selects fields goes if no later one reads any. So does a $sort before such a $group.
// - A $sort moves before a $lookup whose array it does not read.
// - A $sort or $lookup learns how many documents the stages after it need.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "absl/status/status.h"
#include "document/pipeline/step.h"

namespace terrane::query {

//
// `now_ms` is $$NOW in a $match.
absl::Status Rewrite(int64_t now_ms, std::vector<Step>* steps);

// How many of their input documents the steps need at most: those of $skip and $limit, if only stages that make one
// document of one stand before and between them. nullopt: perhaps all.
std::optional<int64_t> NeededDocuments(std::span<const Step> steps);

}  // namespace terrane::query
