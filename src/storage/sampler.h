// Internal: draws documents from a range without reading all of it.
//
// Estimates cut the range into slices. Some slices are chosen at random, and the sample is drawn from all their documents.
// Each document is in exactly one slice, so poor estimates, deleted keys and documents of different sizes hardly change its
// chance.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "storage/range_iterator.h"

namespace terrane::storage {

// False: a scan costs about as much, or the sample is too large for one step.
bool IsWorthSampling(const SampleWish& wish);

// Reads documents from one snapshot.
using OpenDocuments = std::function<std::unique_ptr<RangeIterator>(RawRange range, bool backward)>;

// As ReadView::Sample. REQUIRES: IsWorthSampling(wish).
absl::StatusOr<std::vector<std::string>> SampleRange(const Database& database, const RawRange& range,
                                                     const SampleWish& wish, const OpenDocuments& open);

}  // namespace terrane::storage
