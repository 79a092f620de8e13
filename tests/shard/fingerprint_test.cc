#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/status.h"
#include "document/builder.h"
#include "shard/state/indexes.h"

namespace terrane::shard {

TEST(FingerprintTest, RefusesAnIndexOfAnotherIcuByName) {
  v1::CopyIndexes record;
  v1::Index& index = *record.add_indexes()->mutable_definition();
  index.set_name("by_name");
  index.set_key(document::Builder().Append("name", 1).Finish());
  index.set_collation(document::Builder().Append("locale", "sv").Finish());
  index.set_format(document::kNewestIndexFormat);
  index.set_fingerprint(document::IndexKey::Of(index)->collation().Fingerprint());
  EXPECT_TRUE(ParseIndexes(record.SerializeAsString()).ok());
  index.set_fingerprint(index.fingerprint() + 1);
  EXPECT_THAT(ParseIndexes(record.SerializeAsString()).status().ToString(), ::testing::ContainsRegex("by_name.*ICU"));
  v1::SetIndexes schema;
  *schema.add_indexes() = index;
  EXPECT_TRUE(absl::IsFailedPrecondition(CheckLibraries(schema)));
}

}  // namespace terrane::shard
