#include "tools/cutover/mongodb/series_changes.h"

#include <algorithm>
#include <span>
#include <utility>

#include "common/base/status.h"
#include "document/key_encoding.h"
#include "tools/importer/measurements.h"

namespace terrane::cutover::mongodb {
namespace {

absl::Status LookUpTimes(Side& side, const Schema& schema, const std::string& time_field,
                         const std::map<std::string, document::Value>& by_key, std::vector<TimeSpan>* times) {
  constexpr size_t kMostBytesOfIds = size_t{1} << 20;
  Ids all;
  for (const auto& [key, id] : by_key) all.push_back(id);
  size_t most = kIdsInABatch;
  for (std::span<const document::Value> ids = all; !ids.empty();) {
    size_t count = 0;
    for (size_t bytes = 0; count < std::min(most, ids.size()) && bytes < kMostBytesOfIds; ++count)
      bytes += ids[count].view().bytes().size();
    TERRANE_ASSIGN_OR_RETURN(const std::optional<Documents> found,
                             side.Read(schema, Content::kDocuments, ids.first(count)));
    if (!found) {
      most = std::max<size_t>(1, count / 2);
      continue;
    }
    for (const std::string& one : *found) times->push_back({TimeOf(one, time_field), TimeOf(one, time_field)});
    ids = ids.subspan(count);
  }
  return absl::OkStatus();
}

absl::Status EqualizeSpan(const Copier& sides, TimeSpan span, SeriesCopier::Outcome outcome, Progress* progress) {
  const SeriesCopier copier(sides);
  TimeSpan rest = span;
  TERRANE_RETURN_IF_ERROR(copier.Equalize(&rest, MonotonicTime::max(), &outcome).status());
  std::erase_if(progress->problems, [&](const auto& one) { return span.Contains(copier.TimeOfName(one.second.id)); });
  for (const Problem& problem : outcome.problems) progress->Report(problem.id, problem.reason);
  return absl::OkStatus();
}

}  // namespace

void SeriesChanges::AddBucket(document::ValueView id) {
  // Otherwise the name was that of another collection, and this one gets a pass.
  if (id.type() == document::Type::kObjectId) buckets_.insert(tools::SecondsIn(id));
}

void SeriesChanges::AddMeasurement(const Change& change) {
  if (!change.is_delete) written_.emplace(document::EncodeKey(change.id), change.id);
  if (!change.is_insert) outdated_.emplace(document::EncodeKey(change.id), change.id);
}

// Most deletes are those of the expiry. Their times are known, and MongoDB would read all buckets to find their `_id`s.
absl::Status SeriesChanges::CopyExpiry(const Copier& sides, Progress* progress) {
  if (outdated_.empty() || !sides.from.options.has_expire_after_seconds()) return absl::OkStatus();
  const WallTime expired = Clock::System()->Wall() - std::chrono::seconds(sides.from.options.expire_after_seconds());
  const auto forget = [this](document::ValueView id) { outdated_.erase(document::EncodeKey(id)); };
  return EqualizeSpan(sides, {.last = expired.count()}, {.deleted = forget}, progress);
}

absl::Status SeriesChanges::Copy(const Copier& sides, Progress* progress) {
  constexpr int64_t kSecondOfADerivedId = 1000;
  const v1::TimeSeries& series = sides.from.options.time_series();
  TERRANE_RETURN_IF_ERROR(CopyExpiry(sides, progress));
  std::set<uint32_t> without_id;
  for (const auto& [key, id] : outdated_) {
    if (tools::IsDerivedId(id)) without_id.insert(tools::SecondsIn(id));
  }
  std::vector<TimeSpan> spans = SpansAfter(without_id, kSecondOfADerivedId);
  TERRANE_RETURN_IF_ERROR(LookUpTimes(sides.origin, sides.from, series.time_field(), written_, &spans));
  TERRANE_RETURN_IF_ERROR(LookUpTimes(sides.target, sides.to, series.time_field(), outdated_, &spans));
  // MongoDB reads the buckets between near times anyway.
  spans = Joined(std::move(spans), BucketSpanMs(series));
  for (const TimeSpan& span : SpansAfter(buckets_, BucketSpanMs(series))) spans.push_back(span);
  for (const int64_t time : times_) spans.push_back({time, time});
  for (const TimeSpan& span : Joined(std::move(spans), 0))
    TERRANE_RETURN_IF_ERROR(EqualizeSpan(sides, span, {}, progress));
  return absl::OkStatus();
}

}  // namespace terrane::cutover::mongodb
