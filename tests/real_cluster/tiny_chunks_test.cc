// Drains of many tiny chunks.
#include <filesystem>

#include "balanced_cluster.h"
#include "document/builder.h"

namespace terrane::testing {
namespace {

using TinyChunksTest = BalancedClusterTest;

TEST_F(TinyChunksTest, LeaveTogetherAndWithoutFiles) {
  ASSERT_NO_FATAL_FAILURE(Begin(2, 3));
  Run({"collection", "create", "test.tiny", "--chunks", "120"});
  std::vector<std::string> documents(600);
  for (int n = 0; std::string & each : documents) each = document::Builder().Append("_id", ++n).Append("n", 1).Finish();
  ASSERT_TRUE(cluster_->client().Insert("test.tiny", documents).ok());
  Run({"index", "create", "test.tiny", R"({"n": 1})"});
  ASSERT_NO_FATAL_FAILURE(KillMetadataLeaderDuring([&] {
    Run({"shard", "drain", "s1"});
    EXPECT_TRUE(Eventually([&] { return Moves().size() > 2; }));
  }));
  Run({"shard", "drain", "s1", "--wait", "120s"});
  EXPECT_EQ(Moves().size(), 60);
  int tables = 0;
  for (const auto& file : std::filesystem::recursive_directory_iterator(cluster_->directory() / "s2-a"))
    tables += file.path().extension() == ".sst" ? 1 : 0;
  EXPECT_LT(tables, 60);
  EXPECT_EQ(cluster_->client().Count("test.tiny").value(), 600);
  ExpectNothingLost();
  Run({"verify", "test.tiny"});
}

}  // namespace
}  // namespace terrane::testing
