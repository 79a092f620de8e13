#include "cluster/health/redaction.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "terrane/v1/cluster.pb.h"

namespace terrane::health {
namespace {

TEST(RedactionTest, CutsASentenceWhereItQuotesData) {
  EXPECT_EQ(WithoutValues(R"(the chunk has one hot value, {"name": "Ann"})"), "the chunk has one hot value, ?");
  EXPECT_EQ(WithoutValues("the range [416e6e, +inf) differs"), "the range ?");
  EXPECT_EQ(WithoutValues("the document with _id 4711 differs"), "the document with ?");
  EXPECT_EQ(WithoutValues("corrupt block after 416E6E61"), "corrupt block after ?");
  EXPECT_EQ(WithoutValues("no value 'Ann'"), "no value ?");
  const std::string plain = "the cluster's node at [::1]:7420 cannot read /data/00000012.sst";
  EXPECT_EQ(WithoutValues(plain), plain);
}

TEST(RedactionTest, KeepsOnlyKnownTextsOfALogLine) {
  EXPECT_EQ(RedactLogLine(R"(component=slow msg="a slow request" ms=812 filter="{\"a\": \" shard=Ann\"}" comment=4711 )"
                          R"(fresh=Ann shard=s1 status="ALREADY_EXISTS: Ann" why=Ann)"),
            R"(component=slow msg="a slow request" ms=812 filter=? comment=? fresh=? shard=s1 status=ALREADY_EXISTS:? )"
            "why=?");
  EXPECT_EQ(RedactLogLine(R"(component=replication msg=stops status="DATA_LOSS: cannot apply {\"a\": 1}")"),
            R"(component=replication msg=stops status="DATA_LOSS: cannot apply ?")");
  EXPECT_EQ(RedactLogLine(R"(component=shard msg=cut text="Ann shard=Ann\)"), "component=shard msg=cut text=?");
}

TEST(RedactionTest, KeepsOnlyKnownTextsOfAMessage) {
  v1::StatusResponse status;
  status.add_warnings(R"(chunk [{"name": "Ann"}, +inf) cannot move)");
  status.mutable_last_backup()->set_place("s3://Ann:secret@bucket");
  v1::Shard& shard = *status.add_shards();
  shard.set_name("s1");
  shard.add_tags("Ann");
  (*shard.mutable_failure_domains())[1] = "rack-1";
  v1::Migration& move = *status.add_active_migrations();
  move.set_source("s1");
  move.mutable_range()->set_min("Ann");
  move.mutable_figures()->add_damaged()->set_max("Ann");
  move.add_attempts()->set_why(R"(duplicate {"name": "Ann"})");
  Redact(&status);
  EXPECT_THAT(status.SerializeAsString(), ::testing::Not(::testing::HasSubstr("Ann")));
  EXPECT_EQ(status.shards(0).name(), "s1");
  EXPECT_EQ(status.shards(0).failure_domains().at(1), "rack-1");
  EXPECT_EQ(status.active_migrations(0).source(), "s1");
  EXPECT_EQ(status.warnings(0), "chunk ?");
}

}  // namespace
}  // namespace terrane::health
