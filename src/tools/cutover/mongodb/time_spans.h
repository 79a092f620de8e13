// Times of measurements, in milliseconds since 1970. Pure.
#pragma once

#include <cstdint>
#include <set>
#include <string_view>
#include <vector>

#include "document/builder.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::cutover::mongodb {

// Both ends belong to it.
struct TimeSpan {
  int64_t first = INT64_MIN;
  int64_t last = INT64_MAX;

  bool Contains(int64_t time) const { return first <= time && time <= last; }
  document::Builder FilterOn(std::string_view time_field) const;
  friend bool operator==(const TimeSpan&, const TimeSpan&) = default;
};

// The least time if the field has no date.
int64_t TimeOf(std::string_view measurement, std::string_view time_field);
// The sum, or the end of all times.
int64_t Later(int64_t time, int64_t ms);
// No measurement of a bucket is this long after its beginning.
int64_t BucketSpanMs(const v1::TimeSeries& series);

// The times within `length_ms` after those that ObjectIds have as their `seconds`. These have only 32 bits, so all times before
// 1970 and from 2038 on may be meant too.
std::vector<TimeSpan> SpansAfter(const std::set<uint32_t>& seconds, int64_t length_ms);
// In their order. Those with at most `gap_ms` between them become one.
std::vector<TimeSpan> Joined(std::vector<TimeSpan> spans, int64_t gap_ms);

}  // namespace terrane::cutover::mongodb
