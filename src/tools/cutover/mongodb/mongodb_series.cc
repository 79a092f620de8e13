// How MongodbSide reads and writes a time series.
#include <algorithm>
#include <utility>

#include "common/base/status.h"
#include "document/collection_kind.h"
#include "tools/cutover/mongodb/mongodb_side.h"
#include "tools/cutover/mongodb/time_spans.h"
#include "tools/importer/measurements.h"

namespace terrane::cutover::mongodb {
namespace {

using document::ArrayBuilder;
using document::Builder;
using Measurements = std::span<DocumentWrite* const>;

Builder DeleteOf(const Builder& filter) {
  return Builder().Append("q", filter).Append("limit", 0);
}

// It leaves out what no filter can name, so it may match further measurements of the same time.
Builder FilterWithoutId(std::string_view measurement) {
  Builder filter = Builder().Append("_id", Builder().Append("$exists", false));
  for (const document::Field& field : document::Fields(measurement)) {
    const bool is_plain = !field.name.empty() && field.name.find_first_of(".$") == std::string_view::npos;
    if (field.name != "_id" && is_plain && field.value.type() != document::Type::kUndefined)
      filter.Append(field.name, Builder().Append("$eq", field.value));
  }
  return filter;
}

// One statement takes many, because MongoDB writes a bucket anew for each. It may take their twins too.
Builder DeletesOf(const Schema& schema, Measurements part) {
  const std::string& time_field = schema.options.time_series().time_field();
  TimeSpan times{INT64_MAX, INT64_MIN};
  ArrayBuilder ids, statements;
  for (const DocumentWrite* write : part) {
    const int64_t time = TimeOf(write->document, time_field);
    times = {std::min(times.first, time), std::max(times.last, time)};
    ids.Add(write->id);
    if (tools::IsDerivedId(write->id)) statements.Add(DeleteOf(FilterWithoutId(write->document)));
  }
  const Builder of_ids = Builder().Append("_id", Builder().Append("$in", ids));
  statements.Add(DeleteOf(Builder().Append("$and", ArrayBuilder().Add(times.FilterOn(time_field)).Add(of_ids))));
  return Builder().Append("delete", schema.collection()).Append("deletes", statements);
}

Builder InsertsOf(const Schema& schema, Measurements part) {
  ArrayBuilder documents;
  for (const DocumentWrite* write : part) documents.AddDocument(write->document);
  return Builder().Append("insert", schema.collection()).Append("documents", documents).Append("ordered", false);
}

}  // namespace

absl::Status MongodbSide::ScanSorted(const Schema& schema, const std::string& filter, const std::string& sort,
                                     int64_t limit, const Take& take) {
  constexpr int kMeasurementsInABatch = 10'000;
  Builder command = Find(schema, Content::kDocuments).AppendDocument("filter", filter).AppendDocument("sort", sort);
  command.Append("limit", limit).Append("batchSize", kMeasurementsInABatch).Append("allowDiskUse", true);
  TERRANE_ASSIGN_OR_RETURN(const std::unique_ptr<MongoSession> session, mongodb_.connection.NewSession());
  TERRANE_ASSIGN_OR_RETURN(MongoBatch batch, session->OpenCursor(schema.database(), command));
  while (true) {
    Documents stored;
    for (const std::string_view bson : batch.documents)
      stored.push_back(tools::StoredMeasurement(bson, schema.options.time_series()));
    TERRANE_RETURN_IF_ERROR(take(DocumentViews(stored.begin(), stored.end())));
    if (batch.is_last) return absl::OkStatus();
    TERRANE_ASSIGN_OR_RETURN(batch, session->NextBatch(Builder().Append("batchSize", kMeasurementsInABatch)));
  }
}

absl::StatusOr<int64_t> MongodbSide::CountNewest(const Schema& schema) {
  constexpr int kMostMsForEachRead = 2500;
  const v1::TimeSeries& series = schema.options.time_series();
  Builder find =
      Builder().Append("find", schema.collection()).Append("sort", Builder().Append(series.time_field(), -1));
  TERRANE_ASSIGN_OR_RETURN(
      const Documents newest,
      mongodb_.connection.ReadAll(schema.database(), find.Append("limit", 1).Append("maxTimeMS", kMostMsForEachRead)));
  if (newest.empty()) return 0;
  const TimeSpan times{.first = Later(TimeOf(newest.front(), series.time_field()), -BucketSpanMs(series))};
  Builder count = Builder().Append("count", schema.collection()).Append("query", times.FilterOn(series.time_field()));
  TERRANE_ASSIGN_OR_RETURN(
      const std::string answer,
      mongodb_.connection.Command(schema.database(), count.Append("maxTimeMS", kMostMsForEachRead)));
  return NumberAt(answer, "n");
}

// No transaction can write to a time series.
absl::Status MongodbSide::SendMeasurements(const Schema& schema, Measurements part) {
  constexpr int kUserWritesBlocked = 371;
  const bool deletes = part.front()->kind == DocumentWrite::Kind::kDelete;
  const Builder command = ByMajority(deletes ? DeletesOf(schema, part) : InsertsOf(schema, part));
  return marker_->AfterCheck([&](MongoSession& session) -> absl::Status {
    TERRANE_ASSIGN_OR_RETURN(const std::string answer, session.Command(schema.database(), command));
    for (const document::Field& entry : document::Fields(DocumentAt(answer, "writeErrors"))) {
      const std::string_view error = entry.value.IsContainer() ? entry.value.AsDocument() : "";
      absl::Status status = tools::StatusOfMongoError(kMongodb, error);
      const auto index = static_cast<size_t>(NumberAt(error, "index"));
      if (!absl::IsFailedPrecondition(status) || tools::MongoCodeOf(status) == kUserWritesBlocked) return status;
      for (size_t i = 0; i < part.size(); ++i) {
        if (deletes || i == index) part[i]->refusal = status;
      }
    }
    return absl::OkStatus();
  });
}

absl::Status MongodbSide::WriteMeasurements(const Schema& schema, std::vector<DocumentWrite>* writes) {
  constexpr size_t kMostInACommand = 1000, kMostBytesInACommand = size_t{2} << 20;
  for (const DocumentWrite::Kind kind : {DocumentWrite::Kind::kDelete, DocumentWrite::Kind::kInsert}) {
    std::vector<DocumentWrite*> part;
    size_t bytes = 0;
    for (DocumentWrite& write : *writes) {
      if (write.kind != kind) continue;
      if (!part.empty() && (part.size() == kMostInACommand || bytes + write.document.size() > kMostBytesInACommand)) {
        TERRANE_RETURN_IF_ERROR(SendMeasurements(schema, std::exchange(part, {})));
        bytes = 0;
      }
      part.push_back(&write);
      bytes += write.document.size();
    }
    if (!part.empty()) TERRANE_RETURN_IF_ERROR(SendMeasurements(schema, part));
  }
  return absl::OkStatus();
}

void MongodbSide::AppendChangesOfKind(const v1::CollectionOptions& changed, Builder* command) {
  if (changed.has_time_series()) {
    Builder size;
    command->Append("timeseries", document::AppendBucketSize(changed.time_series(), size));
  }
  if (!changed.has_expire_after_seconds()) return;
  const int64_t seconds = changed.expire_after_seconds();
  command->Append("expireAfterSeconds",
                  seconds == document::kNoExpiry ? document::Value::String("off") : document::Value::Int64(seconds));
}

}  // namespace terrane::cutover::mongodb
