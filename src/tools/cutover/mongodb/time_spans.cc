#include "tools/cutover/mongodb/time_spans.h"

#include <algorithm>

#include "document/collection_kind.h"

namespace terrane::cutover::mongodb {
namespace {

constexpr int64_t kMsOfASecond = 1000;

}  // namespace

document::Builder TimeSpan::FilterOn(std::string_view time_field) const {
  document::Builder bounds;
  if (first != INT64_MIN) bounds.Append("$gte", document::Value::Date(first));
  if (last != INT64_MAX) bounds.Append("$lte", document::Value::Date(last));
  return *this == TimeSpan() ? document::Builder() : document::Builder().Append(time_field, bounds);
}

int64_t TimeOf(std::string_view measurement, std::string_view time_field) {
  const document::ValueView time = document::FindDirect(measurement, time_field).value_or(document::ValueView());
  return time.type() == document::Type::kDate ? time.AsDateMs() : INT64_MIN;
}

int64_t Later(int64_t time, int64_t ms) {
  int64_t sum = 0;
  if (!__builtin_add_overflow(time, ms, &sum)) return sum;
  return ms < 0 ? INT64_MIN : INT64_MAX;
}

int64_t BucketSpanMs(const v1::TimeSeries& series) {
  return document::GranularityOf(series).span_seconds * kMsOfASecond;
}

std::vector<TimeSpan> SpansAfter(const std::set<uint32_t>& seconds, int64_t length_ms) {
  if (seconds.empty()) return {};
  std::vector<TimeSpan> spans = {{.last = length_ms}, {.first = INT32_MAX * kMsOfASecond}};
  for (const uint32_t second : seconds) spans.push_back({second * kMsOfASecond, second * kMsOfASecond + length_ms});
  return spans;
}

std::vector<TimeSpan> Joined(std::vector<TimeSpan> spans, int64_t gap_ms) {
  std::ranges::sort(spans, {}, &TimeSpan::first);
  std::vector<TimeSpan> joined;
  for (const TimeSpan& span : spans) {
    if (joined.empty() || span.first > Later(joined.back().last, gap_ms)) joined.push_back(span);
    joined.back().last = std::max(joined.back().last, span.last);
  }
  return joined;
}

}  // namespace terrane::cutover::mongodb
