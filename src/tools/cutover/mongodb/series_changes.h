// What the change stream of the open side has told of one time series, until the tool copies it. MongoDB names buckets, whose
// `_id` has the time of their beginning. Terrane names measurements, whose times the tool looks up.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "tools/cutover/mongodb/changes.h"
#include "tools/cutover/mongodb/series_copier.h"

namespace terrane::cutover::mongodb {

// Not thread-safe.
class SeriesChanges {
 public:
  void AddBucket(document::ValueView id);
  void AddMeasurement(const Change& change);
  // For the name of a problem.
  void AddTime(int64_t time) { times_.insert(time); }

  // Makes the sides equal at all times that may have changed, and updates the problems. Call it once.
  absl::Status Copy(const Copier& sides, Progress* progress);

 private:
  using IdsByKey = std::map<std::string, document::Value>;

  absl::Status CopyExpiry(const Copier& sides, Progress* progress);

  std::set<uint32_t> buckets_;  // their seconds
  std::set<int64_t> times_;
  IdsByKey written_;   // the origin knows their times
  IdsByKey outdated_;  // the target does
};

}  // namespace terrane::cutover::mongodb
