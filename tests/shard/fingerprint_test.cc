#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/status.h"
#include "document/builder.h"
#include "shard/state/indexes.h"

namespace terrane::shard {

TEST(FingerprintTest, RefusesAnIndexOfAnotherIcuByName) {
  v1::CopyIndexes record;
  v1::Index& index = *record.add_indexes()->mutable_definition();
  index.set_name("by_name");
  index.set_key(document::Builder().Append("name", 1).Finish());
  index.set_collation(document::Builder().Append("locale", "sv").Finish());
  index.set_format(document::kSearchIndexFormat);
  index.set_fingerprint(document::IndexKey::Of(index)->collation().Fingerprint());
  EXPECT_TRUE(ParseIndexes(record.SerializeAsString()).ok());
  index.set_fingerprint(index.fingerprint() + 1);
  EXPECT_THAT(ParseIndexes(record.SerializeAsString()).status().ToString(), ::testing::ContainsRegex("by_name.*ICU"));
  v1::SetIndexes schema;
  *schema.add_indexes() = index;
  EXPECT_TRUE(absl::IsFailedPrecondition(CheckLibraries(schema)));
}

TEST(FingerprintTest, ChecksIndexesWithoutACollation) {
  for (const char* kind : {"text", "2dsphere"}) {
    v1::SetIndexes schema;
    v1::Index& index = *schema.add_indexes();
    index.set_key(document::Builder().Append("a", kind).Finish());
    index.set_format(document::kSearchIndexFormat);
    index.set_fingerprint(document::IndexKey::Of(index)->Fingerprint());
    EXPECT_TRUE(CheckLibraries(schema).ok());
    index.set_fingerprint(index.fingerprint() + 1);
    EXPECT_TRUE(absl::IsFailedPrecondition(CheckLibraries(schema)));
  }
}

TEST(FingerprintTest, OnlyALeaderNeedsToParseTheValidator) {
  v1::SetIndexes schema;
  schema.mutable_options()->set_validator(document::Builder().Append("$unknown", 1).Finish());
  EXPECT_TRUE(CheckLibraries(schema).ok());
  EXPECT_TRUE(absl::IsFailedPrecondition(CheckCanEnforce(schema)));
  v1::CopyIndexes record;
  *record.mutable_options() = schema.options();
  const auto loaded = ParseIndexes(record.SerializeAsString());
  ASSERT_TRUE(loaded.ok()) << loaded.status();
  EXPECT_THAT((*loaded)->validator_problem.ToString(), ::testing::HasSubstr("$unknown"));
}

}  // namespace terrane::shard
