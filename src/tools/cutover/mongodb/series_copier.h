// Compares a time series on both sides, and makes the closed side equal. It goes by times, not by `_id`: MongoDB has no index
// on that, and lets measurements share or lack it. The order of fields does not count, because MongoDB does not keep it.
// Each call reads both sides as they are now, so it may be repeated at any time.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "tools/cutover/differences.h"
#include "tools/cutover/mongodb/copier.h"
#include "tools/cutover/mongodb/time_spans.h"

namespace terrane::cutover::mongodb {

// Its calls are thread-safe.
class SeriesCopier {
 public:
  // What the sides have at some times.
  struct Slice {
    TimeSpan times;
    int64_t count = 0;           // in the origin
    Documents missing, surplus;  // of the target
  };
  struct Outcome {
    int64_t count = 0;                                 // in the origin
    Copier::Problems problems;                         // by the names of the measurements
    std::function<void(document::ValueView)> deleted;  // hears the `_id` of each that the target has lost; may be null
  };

  // What `sides` refers to outlives it.
  explicit SeriesCopier(const Copier& sides) : sides_(sides), series_(sides.from.options.time_series()) {}

  // Both shorten `rest` by what is done. They return true at its end, and false soon after `end`.
  absl::StatusOr<bool> Compare(TimeSpan* rest, MonotonicTime end,
                               const std::function<absl::Status(Slice&)>& take) const;
  absl::StatusOr<bool> Equalize(TimeSpan* rest, MonotonicTime end, Outcome* outcome) const;

  // {_id, TIME}, which stands for the `_id` among problems and differences.
  document::Value NameOf(std::string_view measurement) const;
  int64_t TimeOfName(document::ValueView name) const;

 private:
  // The earliest time that a side has in the span.
  absl::StatusOr<std::optional<int64_t>> FirstTime(const TimeSpan& span) const;
  // Ends `times` earlier if they have too many.
  absl::StatusOr<Documents> Read(Side& side, const Schema& schema, TimeSpan* times) const;
  absl::StatusOr<Slice> ReadSlice(TimeSpan times) const;
  absl::Status Repair(Slice& slice, Outcome* outcome) const;

  const Copier sides_;
  const v1::TimeSeries& series_;
};

// For `compare`; the origin is MongoDB.
absl::Status CompareSeries(const Copier& sides, const ComparisonOptions& options, Differences* result);

}  // namespace terrane::cutover::mongodb
