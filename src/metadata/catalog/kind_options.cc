#include "metadata/catalog/kind_options.h"

#include <cstdint>
#include <string_view>
#include <utility>

#include "common/base/error_kind.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/collection_kind.h"
#include "document/index/index_key.h"
#include "metadata/catalog/index_frontend.h"

namespace terrane::metadata {
namespace {

absl::Status KindConflict(std::string_view why) {
  return Invalid(ErrorKind::kConflictingOptions, why);
}

absl::Status CompleteTimeSeries(const v1::CollectionOptions& old, v1::TimeSeries* series) {
  const v1::TimeSeries& known = old.time_series();
  if (series->time_field().empty() && !old.has_time_series())
    return KindConflict("the collection is no time series; that needs a time field");
  if (series->time_field().empty()) series->set_time_field(known.time_field());
  if (series->meta_field().empty()) series->set_meta_field(known.meta_field());
  if (old.has_time_series() && !document::HaveSameFields(known, *series))
    return KindConflict("the time field and the meta field of a time series cannot change");
  if (series->granularity() == v1::TimeSeries::NO_GRANULARITY && series->bucket_seconds() == 0) {
    series->set_granularity(old.has_time_series() ? known.granularity() : v1::TimeSeries::SECONDS);
    series->set_bucket_seconds(known.bucket_seconds());
  }
  return document::CheckTimeSeries(*series);
}

absl::Status CheckExpiry(const v1::CollectionOptions& old, const v1::CollectionOptions& changed) {
  if (!document::HasKind(old) && !document::HasKind(changed))
    return KindConflict("only a time series or a clustered collection has an expiry; others need an index for that");
  if (changed.expire_after_seconds() < document::kNoExpiry || changed.expire_after_seconds() > INT32_MAX)
    return KindConflict(StrCat("expireAfterSeconds must be from 0 to ", INT32_MAX));
  return absl::OkStatus();
}

}  // namespace

absl::Status CompleteKind(const v1::CollectionOptions& old, v1::CollectionOptions* changed) {
  if (!document::HasKindOrExpiry(*changed)) return absl::OkStatus();
  const auto is = [&](bool (v1::CollectionOptions::*has)() const) { return (old.*has)() || (changed->*has)() ? 1 : 0; };
  using Options = v1::CollectionOptions;
  if (is(&Options::has_view_on) + is(&Options::has_capped_bytes) + is(&Options::has_time_series) +
          is(&Options::has_clustered_index) >
      1)
    return KindConflict("a collection can be only one of: a view, capped, a time series, clustered");
  if (changed->has_time_series()) TERRANE_RETURN_IF_ERROR(CompleteTimeSeries(old, changed->mutable_time_series()));
  if (changed->has_clustered_index()) {
    if (changed->clustered_index().empty())
      changed->set_clustered_index(old.has_clustered_index() ? old.clustered_index() : "_id_");
    if (old.has_clustered_index() && old.clustered_index() != changed->clustered_index())
      return KindConflict("the name of the clustered index cannot change");
  }
  if (!changed->has_expire_after_seconds()) return absl::OkStatus();
  TERRANE_RETURN_IF_ERROR(CheckExpiry(old, *changed));
  if (changed->expire_after_seconds() == document::kNoExpiry && !old.has_expire_after_seconds())
    changed->clear_expire_after_seconds();
  return absl::OkStatus();
}

absl::StatusOr<std::vector<v1::Index>> TimeIndexesFor(const v1::CollectionOptions& old,
                                                      const v1::CollectionOptions& changed, bool with_meta_index,
                                                      document::Libraries libraries) {
  const bool is_new = changed.has_time_series() && !old.has_time_series();
  // Only an index with the collection's collation gives its queries their order.
  const bool gets_collation = old.has_time_series() && changed.has_collation() && !old.has_collation();
  std::vector<v1::Index> indexes;
  if (!is_new && !gets_collation) return indexes;
  const v1::TimeSeries& series = is_new ? changed.time_series() : old.time_series();
  indexes.emplace_back().set_key(document::Builder().Append(series.time_field(), 1).Finish());
  indexes.back().set_name(document::kTimeIndexName);
  if (is_new && with_meta_index && !series.meta_field().empty()) {
    v1::Index& index = indexes.emplace_back();
    index.set_key(document::Builder().Append(series.meta_field(), 1).Append(series.time_field(), 1).Finish());
    index.set_name(StrCat(series.meta_field(), "_1_", series.time_field(), "_1"));
    index.set_max_entries_bytes(document::kMaxEntriesBytes);
  }
  for (v1::Index& index : indexes) {
    index.set_collation(changed.has_collation() ? changed.collation() : old.collation());
    TERRANE_ASSIGN_OR_RETURN(index, CompleteIndex(index, libraries));
  }
  return indexes;
}

}  // namespace terrane::metadata
