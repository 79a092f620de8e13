#include "tools/importer/source_schema.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "document/extended_json.h"

namespace terrane::tools {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;
using testing::StartsWith;

SourceSchema SchemaOfJson(std::string_view options, std::vector<std::string> indexes) {
  for (std::string& index : indexes) index = document::DocumentFromJson(index, document::JsonMode::kQuery).value();
  return TranslateSchema(document::DocumentFromJson(options).value(), indexes);
}

TEST(SourceSchema, AcceptsTheSpellingsOfOldServers) {
  const SourceSchema schema = SchemaOfJson(
      R"({"capped": false, "validator": {}, "flags": 1, "collation": {"locale": "simple"}})",
      {R"({"v": 1, "key": {"_id": 1}, "name": "_id_"})",
       R"({"key": {"a": -1.0}, "name": "a", "ns": "d.c", "unique": 1, "sparse": 0, "expireAfterSeconds": 5.0})"});
  EXPECT_THAT(schema.not_copied, IsEmpty());
  ASSERT_EQ(schema.indexes.size(), 1u);
  EXPECT_EQ(document::ToRelaxedJson(schema.indexes[0].key()), R"({"a": -1})");
  EXPECT_TRUE(schema.indexes[0].unique());
  EXPECT_FALSE(schema.indexes[0].sparse());
  EXPECT_EQ(schema.indexes[0].expire_after_seconds(), 5);
}

TEST(SourceSchema, NamesWhatTerraneLacks) {
  const SourceSchema schema =
      SchemaOfJson(R"({"capped": true, "size": 4096, "validator": {"a": 1}, "expireAfterSeconds": 0, "future": 1})",
                   {R"({"key": {"a": "geoHaystack"}, "name": "t"})", R"({"key": {"a.$**": 1}, "name": "w"})",
                    R"({"key": {"a": 1}, "name": "c", "collation": {"locale": "de"}})"});
  EXPECT_THAT(schema.not_copied, ElementsAre(StartsWith("option expireAfterSeconds:"), StartsWith("option future:"),
                                             "index t: Terrane has no geoHaystack indexes"));
  EXPECT_EQ(schema.options.capped_bytes(), 4096);
  EXPECT_EQ(document::ToRelaxedJson(schema.options.validator()), R"({"a": 1})");
  ASSERT_EQ(schema.indexes.size(), 2u);
  EXPECT_EQ(schema.indexes[0].name(), "w");
  EXPECT_THAT(document::ToRelaxedJson(schema.indexes[1].collation()), StartsWith(R"({"locale": "de")"));
}

TEST(SourceSchema, KeepsTimeSeriesAndClusteredCollections) {
  const SourceSchema series = SchemaOfJson(
      R"({"expireAfterSeconds": 9, "timeseries": {"timeField": "t", "granularity": "hours", "bucketMaxSpanSeconds": 2592000}})",
      {});
  EXPECT_THAT(series.not_copied, IsEmpty());
  EXPECT_EQ(series.options.time_series().granularity(), v1::TimeSeries::HOURS);
  EXPECT_EQ(document::ToRelaxedJson(WithExpiryAsIndex({}, series.options).at(0).key()), R"({"t": 1})");
  const SourceSchema clustered =
      SchemaOfJson(R"({"clusteredIndex": {"v": 2, "key": {"_id": 1}, "name": "n", "unique": true}})",
                   {R"({"key": {"_id": 1}, "name": "n", "unique": true, "clustered": true})"});
  EXPECT_THAT(clustered.not_copied, IsEmpty());
  EXPECT_THAT(clustered.indexes, IsEmpty());
  EXPECT_EQ(clustered.options.clustered_index(), "n");
}

TEST(SourceSchema, KeepsAHashedIndex) {
  const SourceSchema schema = SchemaOfJson("{}", {R"({"key": {"a": "hashed"}, "name": "a_hashed"})"});
  EXPECT_THAT(schema.not_copied, IsEmpty());
  ASSERT_EQ(schema.indexes.size(), 1u);
  EXPECT_EQ(document::ToRelaxedJson(schema.indexes[0].key()), R"({"a": "hashed"})");
}

}  // namespace
}  // namespace terrane::tools
