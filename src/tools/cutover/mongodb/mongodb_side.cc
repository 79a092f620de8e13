#include "tools/cutover/mongodb/mongodb_side.h"

#include <algorithm>

#include "common/base/status.h"
#include "tools/cutover/reopen.h"

namespace terrane::cutover::mongodb {

using document::ArrayBuilder;
using document::Builder;

namespace {

// Counts and samples of a time series may read all its buckets. The tool can do without them.
constexpr int64_t kMostMsForAGuess = 5000;

// A time series has no index on `_id`. With bounds, MongoDB skips a bucket before it looks at each of the ids.
std::string FilterOfMeasurementIds(std::span<const document::Value> ids) {
  std::string filter = FilterOfIds(ids);
  const auto is_object_id = [](const document::Value& id) { return id.type() == document::Type::kObjectId; };
  if (ids.empty() || !std::ranges::all_of(ids, is_object_id)) return filter;
  const auto [least, greatest] =
      std::ranges::minmax_element(ids, {}, [](const document::Value& id) { return id.view().bytes(); });
  const Builder bounds = Builder().Append("_id", Builder().Append("$gte", *least).Append("$lte", *greatest));
  return Builder().Append("$and", ArrayBuilder().Add(bounds).AddDocument(filter)).Finish();
}

}  // namespace

absl::StatusOr<Catalog> MongodbSide::ReadCatalog() {
  constexpr int kLooksAtCatalog = 5;
  absl::StatusOr<Catalog> catalog = mongodb_.ReadCatalog(plan_);
  for (int look = 1; look < kLooksAtCatalog && absl::IsAborted(catalog.status()); ++look)
    catalog = mongodb_.ReadCatalog(plan_);
  return catalog;
}

absl::StatusOr<int64_t> MongodbSide::Estimate(const Schema& schema) {
  Builder command = Builder().Append("count", schema.collection());
  if (schema.is_time_series()) command.Append("maxTimeMS", kMostMsForAGuess);
  const absl::StatusOr<std::string> answer = mongodb_.connection.Command(schema.database(), command);
  if (schema.is_time_series() && absl::IsDeadlineExceeded(answer.status())) return 0;
  TERRANE_RETURN_IF_ERROR(answer.status());
  return NumberAt(*answer, "n");
}

absl::StatusOr<int64_t> MongodbSide::EstimateBytes(const Schema& schema) {
  if (schema.is_view()) return 0;
  const absl::StatusOr<std::string> answer =
      mongodb_.connection.Command(schema.database(), Builder().Append("collStats", schema.collection()));
  // A user may lack the right. The balancer then spreads the collection while it grows.
  if (!answer.ok() && MayPass(answer.status())) return answer.status();
  return std::max<int64_t>(NumberAt(answer.value_or(Builder().Finish()), "size"), 0);
}

Builder MongodbSide::Find(const Schema& schema, Content content) const {
  Builder concern = Builder().Append("level", "majority");
  if (const auto time = static_cast<uint64_t>(time_.load()); time != 0)
    concern.Append("afterClusterTime",
                   document::Value::Timestamp(static_cast<uint32_t>(time >> 32), static_cast<uint32_t>(time)));
  Builder command = Builder().Append("find", schema.collection()).Append("readConcern", concern);
  if (content == Content::kIds) command.Append("projection", Builder().Append("_id", 1));
  return command;
}

// With a shard key other than `_id`, it reaches all shards.
absl::Status MongodbSide::Probe(const Schema& schema) {
  const Builder filter = schema.is_time_series()
                             ? Builder().Append(schema.options.time_series().time_field(), document::Value::Date(1))
                             : Builder().Append("_id", Builder().Append("$lte", document::Value::MinKey()));
  return mongodb_.FindAll(schema.database(), schema.collection(), filter).status();
}

absl::StatusOr<std::vector<Range>> MongodbSide::Split(const Schema& schema, int64_t most) {
  constexpr int64_t kSamplesForARange = 16;
  std::vector<Range> ranges(1);
  if (most <= 1 || schema.is_capped()) return ranges;
  const Builder id = Builder().Append("_id", 1);
  // The ranges of a time series are times.
  const Builder bound_as_id =
      schema.is_time_series() ? Builder().Append("_id", "$" + schema.options.time_series().time_field()) : id;
  const auto pipeline = ArrayBuilder()
                            .Add(Builder().Append("$sample", Builder().Append("size", most * kSamplesForARange)))
                            .Add(Builder().Append("$project", bound_as_id))
                            .Add(Builder().Append("$sort", id));
  Builder command = Builder().Append("aggregate", schema.collection()).Append("pipeline", pipeline);
  if (schema.is_time_series()) command.Append("maxTimeMS", kMostMsForAGuess);
  const auto samples = mongodb_.connection.ReadAll(schema.database(), command.Append("cursor", Builder()));
  // MongoDB gives up on a sample that has too many duplicates.
  if (absl::IsFailedPrecondition(samples.status()) || absl::IsDeadlineExceeded(samples.status())) return ranges;
  TERRANE_RETURN_IF_ERROR(samples.status());
  for (size_t i = kSamplesForARange; i < samples->size(); i += kSamplesForARange) {
    const document::Value bound(IdOf((*samples)[i]));
    if (bound.type() == document::Type::kNull || document::Equal(bound, ranges.back().from)) continue;
    ranges.back().until = bound;
    ranges.push_back({.from = bound});
  }
  return ranges;
}

// `min` and `max` are bounds in the index, so they hold for ids of all types. A comparison in a filter would not.
absl::StatusOr<bool> MongodbSide::Scan(const Schema& schema, Content content, MonotonicTime end, Range* range,
                                       const Take& take) {
  const Builder batch_size = Builder().Append("batchSize", 2000), id = Builder().Append("_id", 1);
  Builder command = Find(schema, content).Append("batchSize", 1000);
  const bool is_natural = schema.is_capped() || schema.is_time_series();
  if (is_natural) {
    command.Append("hint", Builder().Append("$natural", 1));
  } else {
    command.Append("hint", id).Append("sort", id);
    if (range->from.type() != document::Type::kNull) command.Append("min", Builder().Append("_id", range->from));
    if (range->until.type() != document::Type::kNull) command.Append("max", Builder().Append("_id", range->until));
  }
  TERRANE_ASSIGN_OR_RETURN(const std::unique_ptr<MongoSession> session, mongodb_.connection.NewSession());
  TERRANE_ASSIGN_OR_RETURN(MongoBatch batch, session->OpenCursor(schema.database(), command));
  while (true) {
    // The last document is where the next call begins. It must lie after the first one, and null is no position.
    const document::ValueView last = batch.documents.empty() ? document::ValueView() : IdOf(batch.documents.back());
    const bool pauses = !batch.is_last && !is_natural && Clock::System()->Now() >= end &&
                        last.type() != document::Type::kNull && !document::Equal(last, range->from);
    if (pauses) batch.documents.pop_back();
    TERRANE_RETURN_IF_ERROR(take(batch.documents));
    if (pauses) range->from = document::Value(last);
    if (pauses || batch.is_last) return batch.is_last;
    TERRANE_ASSIGN_OR_RETURN(batch, session->NextBatch(batch_size));
  }
}

absl::StatusOr<std::optional<Documents>> MongodbSide::Read(const Schema& schema, Content content,
                                                           std::span<const document::Value> ids) {
  Builder command =
      Find(schema, content)
          .AppendDocument("filter", schema.is_time_series() ? FilterOfMeasurementIds(ids) : FilterOfIds(ids));
  command.Append("batchSize", std::ssize(ids) + 1);
  TERRANE_ASSIGN_OR_RETURN(const std::unique_ptr<MongoSession> session, mongodb_.connection.NewSession());
  TERRANE_ASSIGN_OR_RETURN(MongoBatch batch, session->OpenCursor(schema.database(), command));
  Documents documents;
  for (size_t bytes = 0;;) {
    for (const std::string_view found : batch.documents) bytes += documents.emplace_back(found).size();
    if (batch.is_last) return documents;
    if (bytes > kMostReadBytes && ids.size() > 1) return std::nullopt;
    TERRANE_ASSIGN_OR_RETURN(batch, session->NextBatch({}));
  }
}

}  // namespace terrane::cutover::mongodb
