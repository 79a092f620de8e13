// Moves that an operator pauses.
#include <gmock/gmock.h>

#include "balanced_cluster.h"
#include "document/builder.h"

namespace terrane::testing {
namespace {

class MovePauseTest : public BalancedClusterTest {
 protected:
  // Returns the id of the move.
  std::string MoveAway() {
    Run({"chunk", "move", "test.counters", "--key", "-inf", "--to", Chunks().front().shard() == "s1" ? "s2" : "s1"});
    return StrCat(Moves().back().id());
  }
  int64_t BytesCopied() {
    return cluster_->client().ShowMigration(Moves().back().id()).value().progress().bytes_copied();
  }
};

TEST_F(MovePauseTest, StopsTheCopyAndStaysPausedThroughFailures) {
  ASSERT_NO_FATAL_FAILURE(Begin(2));
  Run({"collection", "create", "test.counters", "--chunks", "1"});
  std::vector<std::string> documents(400);
  for (int n = 0; std::string & each : documents)
    each = document::Builder().Append("_id", ++n).Append("pad", std::string(50'000, 'x')).Finish();
  ASSERT_TRUE(cluster_->client().Insert("test.counters", documents, {.deadline = std::chrono::seconds(60)}).ok());
  Set("migration.mb_per_s_per_shard", "1");
  const std::string id = MoveAway();
  ASSERT_TRUE(Eventually([&] { return BytesCopied() > 0; }));
  Run({"move", "pause", id});
  ASSERT_TRUE(Eventually([&] { return BytesCopied() == 0; })) << "the target gives up its unfinished segment";
  Run({"settings", "reset", "migration.mb_per_s_per_shard"});
  Set("migration.give_up_seconds", "1");
  const std::string target = Moves().back().target() + "-a";
  ASSERT_TRUE(cluster_->processes().Kill(target).ok());
  ASSERT_NO_FATAL_FAILURE(KillMetadataLeader());
  ASSERT_TRUE(
      Eventually([&] { return cluster_->Terrane({"status"}).out.find("has been silent") != std::string::npos; }));
  ASSERT_TRUE(cluster_->processes().StartProcess(target).ok());
  ASSERT_TRUE(Eventually([&] { return cluster_->Terrane({"status"}).exit == 0; }));
  EXPECT_THAT(Run({"status"}), ::testing::HasSubstr("keeps all its changes"));
  EXPECT_THAT(Run({"move", "list"}), ::testing::HasSubstr("paused (copying)"));
  EXPECT_THAT(Run({"move", "show", id}), ::testing::HasSubstr("terrane move resume " + id));
  Run({"shard", "drain", Moves().back().source()});
  EXPECT_THAT(Run({"balancer", "status"}), ::testing::HasSubstr("terrane move resume " + id));
  Run({"shard", "drain", Moves().back().source(), "--cancel"});
  EXPECT_EQ(BytesCopied(), 0);
  Run({"settings", "reset", "migration.give_up_seconds"});
  Run({"move", "resume", id, "--wait", "60s"});
  Run({"move", "receipt", id});
  EXPECT_THAT(Refusal({"move", "pause", id}), ::testing::HasSubstr("is done"));
  EXPECT_EQ(cluster_->client().Count("test.counters").value(), 400);
  ExpectNothingLost();
}

TEST_F(MovePauseTest, ServesRequestsWhenPausedInTheSwitchAndEndsEitherWay) {
  ASSERT_NO_FATAL_FAILURE(Begin(2));
  ASSERT_NO_FATAL_FAILURE(Count({.chunks = 1, .clients = 1}));
  Run({"index", "create", "test.counters", R"({"n": 1})"});
  for (const char* const end : {"abort", "resume"}) {
    Set("test.pause_at", "fencing.commit");
    const std::string id = MoveAway();
    ASSERT_TRUE(Eventually([&] { return Moves().back().stage() == v1::Migration::FENCING; }));
    Run({"move", "pause", id});
    Run({"settings", "reset", "test.pause_at"});
    EXPECT_TRUE(cluster_->client().Count("test.counters").ok());
    EXPECT_LT(Moves().back().stage(), v1::Migration::FENCING);
    Run({"move", end, id, "--wait", "60s"});
    Run({"move", "receipt", id});
  }
  ExpectNothingLost();
}

}  // namespace
}  // namespace terrane::testing
