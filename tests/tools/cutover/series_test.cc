// Time series in the cutover from MongoDB, between two sides in memory.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "document/extended_json.h"
#include "document/filter.h"
#include "tools/cutover/mongodb/series_changes.h"
#include "tools/importer/measurements.h"

namespace terrane::cutover::mongodb {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr int64_t kHourMs = 3'600'000, kNewYearMs = 1'704'067'200'000;

std::string Measured(int id, int64_t time, size_t padding = 0) {
  return document::Builder()
      .Append("_id", id)
      .Append("t", document::Value::Date(time))
      .Append("v", std::string(padding, 'x'))
      .Finish();
}

// Like Terrane, it refuses a second measurement with an `_id`. Like MongoDB, a delete takes all that have it.
class SeriesInMemory final : public Side {
 public:
  Documents stored;
  int64_t read = 0;

  absl::Status ScanSorted(const Schema&, const std::string& filter, const std::string&, int64_t limit,
                          const Take& take) override {
    DocumentViews found = Matching(filter);
    std::ranges::sort(found, {}, [](std::string_view one) { return TimeOf(one, "t"); });
    if (limit > 0 && std::ssize(found) > limit) found.resize(static_cast<size_t>(limit));
    read += std::ssize(found);
    return take(found);
  }
  absl::StatusOr<std::optional<Documents>> Read(const Schema&, Content, std::span<const document::Value> ids) override {
    const DocumentViews found = Matching(FilterOfIds(ids));
    return Documents(found.begin(), found.end());
  }
  absl::Status Write(const Schema&, std::vector<DocumentWrite>* writes) override {
    for (DocumentWrite& write : *writes) {
      const auto has_id = [&](const std::string& one) { return document::Equal(IdOf(one), write.id); };
      if (write.kind == DocumentWrite::Kind::kDelete) {
        std::erase_if(stored, has_id);
      } else if (std::ranges::any_of(stored, has_id)) {
        write.refusal = absl::AlreadyExistsError("");
      } else {
        stored.push_back(write.document);
      }
    }
    return absl::OkStatus();
  }

  const char* name() const override { return "memory"; }
  absl::StatusOr<Catalog> ReadCatalog() override { return Unused(); }
  absl::StatusOr<int64_t> Estimate(const Schema&) override { return Unused(); }
  absl::Status Probe(const Schema&) override { return Unused(); }
  absl::StatusOr<std::vector<Range>> Split(const Schema&, int64_t) override { return Unused(); }
  absl::StatusOr<bool> Scan(const Schema&, Content, MonotonicTime, Range*, const Take&) override { return Unused(); }
  absl::Status Create(const Schema&) override { return Unused(); }
  absl::Status Adopt(const Schema&) override { return Unused(); }
  absl::Status Drop(const Schema&) override { return Unused(); }
  absl::Status Rename(const Schema&, const std::string&) override { return Unused(); }
  absl::Status Configure(const Schema&, const v1::CollectionOptions&) override { return Unused(); }
  absl::Status BuildIndexes(const Schema&, const std::vector<v1::Index>&) override { return Unused(); }
  absl::Status ChangeIndex(const Schema&, const v1::IndexChange&) override { return Unused(); }
  absl::Status DropIndex(const Schema&, const std::string&) override { return Unused(); }

 private:
  static absl::Status Unused() { return absl::UnimplementedError("a time series is copied without this"); }
  DocumentViews Matching(const std::string& filter) const {
    const document::Filter parsed = document::Filter::Parse(filter).value();
    DocumentViews found;
    for (const std::string& one : stored) {
      if (parsed.Matches(one)) found.push_back(one);
    }
    return found;
  }
};

class SeriesTest : public ::testing::Test {
 protected:
  SeriesTest() {
    schema_.options.mutable_time_series()->set_time_field("t");
    schema_.options.mutable_time_series()->set_meta_field("m");
  }

  void CopyBucketOf(int64_t time) {
    std::string id(12, '\0');
    for (size_t i = 0; i < 4; ++i) id[i] = static_cast<char>((time / 1000) >> (24 - 8 * i));
    SeriesChanges changes;
    changes.AddBucket(document::Value::ObjectId(id));
    ASSERT_TRUE(changes.Copy(sides_, &progress_).ok());
  }
  bool AreEqual() const { return std::ranges::is_permutation(origin_.stored, target_.stored); }

  Schema schema_;
  SeriesInMemory origin_, target_;
  const Copier sides_{origin_, schema_, target_, schema_};
  Progress progress_;
};

TEST_F(SeriesTest, APassContinuesAfterEachSlice) {
  for (int i = 0; i < 10; ++i) origin_.stored.push_back(Measured(i, kNewYearMs + i / 2, size_t{5} << 20));
  origin_.stored.insert(origin_.stored.end(), {Measured(20, INT64_MIN), Measured(21, -1), Measured(22, INT64_MAX)});
  target_.stored = {Measured(20, INT64_MIN, 1), Measured(30, 7 * kHourMs)};
  TimeSpan rest;
  SeriesCopier::Outcome outcome;
  int turns = 1;
  while (!SeriesCopier(sides_).Equalize(&rest, MonotonicTime::min(), &outcome).value()) ++turns;
  EXPECT_TRUE(AreEqual());
  EXPECT_EQ(outcome.count, 13);
  EXPECT_EQ(turns, 6) << "the large ones need two";
}

TEST_F(SeriesTest, ABucketCostsOnlyTheMeasurementsOfItsTime) {
  for (int i = 0; i < 100; ++i) origin_.stored.push_back(Measured(i, kNewYearMs + i * kHourMs + 1));
  target_.stored = origin_.stored;
  origin_.stored[50] = Measured(500, kNewYearMs + 51 * kHourMs - 1);
  CopyBucketOf(kNewYearMs + 50 * kHourMs);
  EXPECT_TRUE(AreEqual());
  EXPECT_LE(origin_.read, 2);
}

TEST_F(SeriesTest, FindsABucketWhoseTimeDoesNotFitItsId) {
  constexpr int64_t kYearOneMs = -62'135'596'800'000;
  origin_.stored = {Measured(1, kYearOneMs)};
  CopyBucketOf(kYearOneMs);
  EXPECT_TRUE(AreEqual());
}

TEST_F(SeriesTest, ASecondMeasurementWithAnIdIsAProblemUntilItIsGone) {
  origin_.stored = {Measured(1, kNewYearMs), Measured(1, kNewYearMs)};
  CopyBucketOf(kNewYearMs);
  ASSERT_EQ(progress_.problems.size(), 1U);
  EXPECT_THAT(progress_.problems.begin()->second.reason, HasSubstr("another measurement has this _id"));
  origin_.stored.pop_back();
  CopyBucketOf(kNewYearMs);
  EXPECT_THAT(progress_.problems, IsEmpty());
  target_.stored.push_back(target_.stored.front());
  CopyBucketOf(kNewYearMs);
  EXPECT_TRUE(AreEqual()) << "the delete has taken both twins";
}

TEST_F(SeriesTest, AnUpdateLeavesItsOldTime) {
  target_.stored = {Measured(1, kNewYearMs), Measured(2, kNewYearMs + 9 * kHourMs)};
  origin_.stored = {Measured(1, kNewYearMs + 90 * kHourMs)};
  SeriesChanges changes;
  changes.AddMeasurement({.id = document::Value::Int32(1)});
  changes.AddMeasurement({.id = document::Value::Int32(2), .is_delete = true});
  ASSERT_TRUE(changes.Copy(sides_, &progress_).ok());
  EXPECT_TRUE(AreEqual());
}

TEST_F(SeriesTest, TheOrderOfFieldsIsNoDifference) {
  const auto bson = [](std::string_view json) { return document::DocumentFromJson(json).value(); };
  origin_.stored = {bson(R"({"t": {"$date": 5}, "m": {"a": 1, "b": 2}, "v": {"x": 1, "y": 1}, "_id": 1})"),
                    bson(R"({"t": {"$date": 5}, "v": {"x": 1, "y": 1}, "_id": 2})")};
  target_.stored = {bson(R"({"_id": 1, "v": {"x": 1, "y": 1}, "m": {"b": 2, "a": 1}, "t": {"$date": 5}})"),
                    bson(R"({"_id": 2, "v": {"y": 1, "x": 1}, "t": {"$date": 5}})")};
  Differences found;
  ASSERT_TRUE(CompareSeries(sides_, {.progress = [](int64_t) { return absl::OkStatus(); }}, &found).ok());
  EXPECT_EQ(found.Count(), 1);
  EXPECT_THAT(found.different.names, ElementsAre(::testing::EndsWith(": v")));

  const auto id_of = [&](std::string_view json) {
    return std::string(IdOf(tools::StoredMeasurement(bson(json), schema_.options.time_series())).AsObjectId());
  };
  EXPECT_EQ(id_of(R"({"t": {"$date": 5}, "a": 1, "b": 2})"), id_of(R"({"b": 2, "a": 1, "t": {"$date": 5}})"));
  EXPECT_NE(id_of(R"({"t": {"$date": 5}, "a": 1})"), id_of(R"({"t": {"$date": 5}, "a": 2})"));
}

TEST(SeriesSchemaTest, TheShardKeyOfBucketsBecomesOneOfMeasurements) {
  const auto bson = [](std::string_view json) { return document::DocumentFromJson(json).value(); };
  MongodbCollection series{
      .database = "shop",
      .entry = bson(
          R"({"name": "s", "type": "timeseries", "options": {"timeseries": {"timeField": "t", "metaField": "m"}}})"),
      .sharding = bson(R"({"key": {"meta.site": 1, "control.min.t": 1}})")};
  EXPECT_TRUE(SchemaOf(series, Plan{}).is_refused) << "nothing tells of its changes";
  series.buckets = bson(R"({"name": "system.buckets.s"})");
  EXPECT_EQ(document::ToRelaxedJson(SchemaOf(series, Plan{}).copied_shard_key), R"({"m.site": 1, "t": 1})");
}

}  // namespace
}  // namespace terrane::cutover::mongodb
