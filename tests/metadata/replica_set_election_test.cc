#include "metadata/replica_set_election.h"

#include <gtest/gtest.h>

namespace terrane::metadata {

namespace {

v1::ReplicaSetView Beat(ReplicaSetElection& election, const std::string& address, int second,
                        const v1::ReplicaSetView& known = {}, bool leaves = false, bool declines = false) {
  v1::ReplicaSetHeartbeatRequest request;
  request.set_address(address);
  request.set_leaves(leaves);
  request.set_declines(declines);
  *request.mutable_known() = known;
  return election.Heartbeat(request, std::chrono::seconds(second), WallTime(1000));
}

TEST(ReplicaSetElectionTest, KeepsThePrimaryUntilItIsSilentOrLeaves) {
  ReplicaSetElection election;
  const v1::ReplicaSetView first = Beat(election, "b:1", 0);
  EXPECT_EQ(Beat(election, "a:1", 2).primary(), "b:1");
  const v1::ReplicaSetView second = Beat(election, "a:1", 3);
  EXPECT_EQ(second.primary(), "a:1");
  EXPECT_EQ(second.hosts_size(), 1);
  EXPECT_GT(second.election(), first.election());
  EXPECT_EQ(Beat(election, "b:1", 3, first).primary(), "a:1");
  Beat(election, "a:1", 3, second, /*leaves=*/true);
  EXPECT_EQ(Beat(election, "b:1", 3, second).primary(), "b:1");
}

TEST(ReplicaSetElectionTest, OneThatDeclinesIsThePrimaryOnlyIfNoOtherCanBe) {
  ReplicaSetElection election;
  const auto decline = [&](int second) { return Beat(election, "a:1", second, {}, false, /*declines=*/true); };
  EXPECT_EQ(decline(0).primary(), "a:1");
  EXPECT_EQ(Beat(election, "b:1", 0).primary(), "b:1");
  EXPECT_EQ(Beat(election, "c:1", 2).primary(), "b:1");
  EXPECT_NE(decline(3).primary(), "a:1");
  EXPECT_EQ(Beat(election, "c:1", 3).primary(), "c:1");
  EXPECT_EQ(decline(6).primary(), "a:1");
}

TEST(ReplicaSetElectionTest, ANewLeaderTakesOverWhatTheProxiesKnow) {
  ReplicaSetElection old, next;
  Beat(old, "b:1", 0);
  const v1::ReplicaSetView known = Beat(old, "a:1", 0);
  EXPECT_EQ(Beat(next, "a:1", 50, known).DebugString(), known.DebugString());
}

}  // namespace

}  // namespace terrane::metadata
