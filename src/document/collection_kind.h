// The options of time series and clustered collections, also as MongoDB writes them. Pure.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "common/base/error_kind.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::document {

// The index on the time field. It stands for MongoDB's order of buckets, so drivers do not see it.
inline constexpr char kTimeIndexName[] = "_time_";
// CollectionOptions::expire_after_seconds in a change that ends the expiry.
inline constexpr int64_t kNoExpiry = -1;

struct Granularity {
  std::string_view name;
  int32_t span_seconds = 0;      // the most between two measurements of a bucket
  int32_t rounding_seconds = 0;  // of a bucket's beginning
};
// From TimeSeries::SECONDS on.
inline constexpr std::array<Granularity, 3> kGranularities = {
    {{"seconds", 3600, 60}, {"minutes", 86'400, 3600}, {"hours", 2'592'000, 86'400}}};

// It has no name if the buckets have a size of their own. REQUIRES: the granularity is a known one.
inline Granularity GranularityOf(const v1::TimeSeries& series) {
  if (series.bucket_seconds() != 0) return {"", series.bucket_seconds(), series.bucket_seconds()};
  return kGranularities.at(static_cast<size_t>(std::max(series.granularity(), v1::TimeSeries::SECONDS)) - 1);
}

inline bool HasKind(const v1::CollectionOptions& options) {
  return options.has_time_series() || options.has_clustered_index();
}

// These options need feature level 20.
inline bool HasKindOrExpiry(const v1::CollectionOptions& options) {
  return HasKind(options) || options.has_expire_after_seconds();
}

// The options that a collection gets only while it is empty.
inline v1::CollectionOptions KindOf(const v1::CollectionOptions& options) {
  v1::CollectionOptions kind;
  if (options.has_time_series()) *kind.mutable_time_series() = options.time_series();
  if (options.has_clustered_index()) kind.set_clustered_index(options.clustered_index());
  return kind;
}

inline void ClearKindAndExpiry(v1::CollectionOptions* options) {
  options->clear_time_series();
  options->clear_clustered_index();
  options->clear_expire_after_seconds();
}

inline bool HaveSameFields(const v1::TimeSeries& a, const v1::TimeSeries& b) {
  return a.time_field() == b.time_field() && a.meta_field() == b.meta_field();
}

// Other collections may have an index of their own with this name.
inline bool IsTimeIndex(const v1::CollectionOptions& options, std::string_view index_name) {
  return options.has_time_series() && index_name == kTimeIndexName;
}

// The field whose date CollectionOptions::expire_after_seconds is about.
inline std::string_view ExpiringField(const v1::CollectionOptions& options) {
  return options.has_time_series() ? std::string_view(options.time_series().time_field()) : "_id";
}

inline absl::Status CheckTimeSeries(const v1::TimeSeries& series) {
  constexpr int32_t kLongestBucketSeconds = 31'536'000;
  const auto conflict = [](std::string_view why) { return Invalid(ErrorKind::kConflictingOptions, why); };
  if (series.time_field().empty()) return Invalid(ErrorKind::kMissingField, "a time series needs a timeField");
  for (const std::string* name : {&series.time_field(), &series.meta_field()}) {
    if (name->starts_with('$') || name->find('.') != std::string::npos || name->find('\0') != std::string::npos)
      return conflict("timeField and metaField must name top-level fields, without '.' or a leading '$'");
  }
  if (series.meta_field() == series.time_field() || series.meta_field() == "_id")
    return conflict("metaField cannot be _id or the same as timeField");
  if (!v1::TimeSeries::Granularity_IsValid(series.granularity())) return InvalidArgument("granularity is unknown");
  if (series.bucket_seconds() < 0 || series.bucket_seconds() > kLongestBucketSeconds)
    return InvalidArgument("bucketMaxSpanSeconds must be from 1 to ", kLongestBucketSeconds);
  if (series.bucket_seconds() != 0 && series.granularity() != v1::TimeSeries::NO_GRANULARITY)
    return conflict("a time series has a granularity or a size of buckets, not both");
  return absl::OkStatus();
}

// {granularity}, or both sizes.
inline Builder& AppendBucketSize(const v1::TimeSeries& series, Builder& spec) {
  const Granularity size = GranularityOf(series);
  if (!size.name.empty()) return spec.Append("granularity", size.name);
  return spec.Append("bucketRoundingSeconds", size.rounding_seconds).Append("bucketMaxSpanSeconds", size.span_seconds);
}

// {timeField, metaField, ...}
inline Builder SpecOf(const v1::TimeSeries& series) {
  Builder spec = Builder().Append("timeField", series.time_field());
  if (!series.meta_field().empty()) spec.Append("metaField", series.meta_field());
  AppendBucketSize(series, spec);
  if (series.bucket_seconds() == 0) spec.Append("bucketMaxSpanSeconds", GranularityOf(series).span_seconds);
  return spec;
}

// Takes the size of buckets from MongoDB's option `timeseries`, whose fields have the right types.
inline absl::Status ReadBucketSize(std::string_view spec, v1::TimeSeries* series) {
  const auto seconds = [spec](std::string_view name) { return FindDirect(spec, name).value_or(ValueView()).ToInt64(); };
  const std::optional<int64_t> span = seconds("bucketMaxSpanSeconds"), rounding = seconds("bucketRoundingSeconds");
  if (const ValueView name = FindDirect(spec, "granularity").value_or(ValueView()); name.type() == Type::kString) {
    const auto* const size = std::ranges::find(kGranularities, name.AsString(), &Granularity::name);
    if (size == kGranularities.end())
      return InvalidArgument("timeseries.granularity must be seconds, minutes or hours");
    series->set_granularity(static_cast<v1::TimeSeries::Granularity>(size - kGranularities.begin() + 1));
    if (span.value_or(size->span_seconds) == size->span_seconds &&
        rounding.value_or(size->rounding_seconds) == size->rounding_seconds)
      return absl::OkStatus();
    return Invalid(ErrorKind::kConflictingOptions, "timeseries has a granularity or a size of buckets, not both");
  }
  if (span != rounding)
    return Invalid(ErrorKind::kConflictingOptions, "bucketRoundingSeconds must be equal to bucketMaxSpanSeconds");
  if (span && *span < 1) return InvalidArgument("bucketMaxSpanSeconds must be 1 or more");
  series->set_bucket_seconds(static_cast<int32_t>(std::min<int64_t>(span.value_or(0), INT32_MAX)));
  return absl::OkStatus();
}

// Reads MongoDB's option `timeseries`. `is_change`: that of collMod, which has only the size of buckets.
inline absl::StatusOr<v1::TimeSeries> TimeSeriesOf(std::string_view spec, bool is_change = false) {
  v1::TimeSeries series;
  for (const Field& field : Fields(spec)) {
    const bool is_name = !is_change && (field.name == "timeField" || field.name == "metaField");
    const bool is_number = field.name == "bucketMaxSpanSeconds" || field.name == "bucketRoundingSeconds";
    if (!is_name && !is_number && field.name != "granularity")
      return Invalid(ErrorKind::kUnknownField, "field 'timeseries.", field.name, "' is unknown");
    if (field.value.type() == Type::kNull) continue;
    if (is_number ? !field.value.ToInt64() : field.value.type() != Type::kString)
      return Invalid(ErrorKind::kWrongType, "field 'timeseries.", field.name, "' must be a ",
                     is_number ? "whole number" : "string");
    if (is_name)
      *(field.name == "timeField" ? series.mutable_time_field() : series.mutable_meta_field()) = field.value.AsString();
  }
  TERRANE_RETURN_IF_ERROR(ReadBucketSize(spec, &series));
  if (!is_change) TERRANE_RETURN_IF_ERROR(CheckTimeSeries(series));
  return series;
}

}  // namespace terrane::document
