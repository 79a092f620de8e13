#include "cluster/health/ailments.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cluster/health/replica_views.h"
#include "common/base/strings.h"

namespace terrane::health {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr int64_t kGigabyte = 1'000'000'000;

// A sound shard whose replica 1 leads.
class AilmentsTest : public ::testing::Test {
 protected:
  AilmentsTest() {
    for (int i = 0; i < 3; ++i) AddReplica();
    Replica(1).set_leader(true);
  }

  v1::ReplicaStatus& AddReplica() {
    v1::ReplicaStatus& replica = *replicas_.Add();
    replica.set_replica_id(static_cast<uint64_t>(replicas_.size()));
    replica.set_endpoint(StrCat("db", replicas_.size(), ":7420"));
    replica.set_applied(100);
    replica.mutable_condition()->set_disk_total_bytes(100 * kGigabyte);
    replica.mutable_condition()->set_disk_free_bytes(50 * kGigabyte);
    return replica;
  }
  v1::ReplicaStatus& Replica(int id) { return replicas_[id - 1]; }
  v1::ReplicaCondition& Condition(int id) { return *Replica(id).mutable_condition(); }

  std::vector<Ailment> Present() const {
    std::vector<Ailment> found;
    FindAilments(ViewsOfLeader("s1", replicas_), &found);
    return found;
  }
  v1::StatusResponse After(int seconds) {
    for (int i = 0; i < seconds; ++i) history_.Observe(Present(), now_ += std::chrono::seconds(1));
    v1::StatusResponse status;
    history_.Report(Present(), &status);
    return status;
  }
  void Pause(std::chrono::seconds time) { now_ += time; }

 private:
  google::protobuf::RepeatedPtrField<v1::ReplicaStatus> replicas_;
  AilmentHistory history_;
  MonotonicTime now_ = std::chrono::hours(1);
};

TEST_F(AilmentsTest, ABusyMachineRaisesNoAlarm) {
  for (int round = 0; round < 50; ++round) {
    Condition(2).set_sync_ms(4'000);
    Condition(2).set_store_wait_ms(4'000);
    Condition(2).mutable_clock()->set_offset_ms(1'500);
    Replica(2).set_lag_ms(9'000);
    ASSERT_THAT(After(6).problems(), IsEmpty()) << round;
    Condition(2).set_sync_ms(250);
    Condition(2).set_store_wait_ms(900);
    Condition(2).clear_clock();
    Replica(2).set_lag_ms(4'000);
    ASSERT_THAT(After(3).problems(), IsEmpty()) << round;
  }
}

TEST_F(AilmentsTest, APauseOfTheObserverProvesNothing) {
  Condition(2).set_sync_ms(400);
  After(1);
  Pause(std::chrono::seconds(60));
  EXPECT_THAT(After(1).problems(), IsEmpty());
}

TEST_F(AilmentsTest, ASlowDiskCountsWhenItLastsAndDoesNotFlap) {
  Condition(2).set_sync_ms(400);
  EXPECT_THAT(After(9).problems(), IsEmpty());
  EXPECT_THAT(After(2).problems(), ElementsAre("the disk of replica 2 of shard s1 at db2:7420 is slow: a write to its "
                                               "log takes 400 ms. Check the load and the limits of that disk"));
  for (int second = 0; second < 60; ++second) {
    Condition(2).set_sync_ms(second % 5 == 0 ? 5 : 400);
    ASSERT_EQ(After(1).problems_size(), 1) << second;
  }
  Condition(2).set_sync_ms(5);
  EXPECT_THAT(After(4).problems(), IsEmpty());
}

TEST_F(AilmentsTest, AHangingDiskIsOneProblemThatEndsAtOnce) {
  Condition(3).set_store_wait_ms(12'000);
  Replica(3).set_lag_ms(20'000);
  EXPECT_THAT(After(0).problems(), ElementsAre(HasSubstr("db3:7420 hangs: a read or write of its data has taken 12")));
  EXPECT_EQ(After(20).problems_size(), 1);
  Condition(3).set_store_wait_ms(0);
  Replica(3).set_lag_ms(0);
  EXPECT_THAT(After(0).problems(), IsEmpty());
}

TEST_F(AilmentsTest, GreatLagCountsUntilItIsSmall) {
  Replica(2).set_lag_ms(60'000);
  EXPECT_THAT(After(1).problems(), ElementsAre(HasSubstr("replica 2 of shard s1 at db2:7420 lags by")));
  Replica(2).set_lag_ms(6'000);
  EXPECT_EQ(After(1).problems_size(), 1);
  Replica(2).set_lag_ms(10);
  EXPECT_THAT(After(4).problems(), IsEmpty());
}

TEST_F(AilmentsTest, ANewLeaderKnowsNoLag) {
  Replica(2).set_applied(0);
  Replica(2).set_lag_ms(3'600'000);
  EXPECT_THAT(After(30).problems(), IsEmpty());
}

TEST_F(AilmentsTest, AWholeCopyHasItsProgressOrItsObstacle) {
  Replica(3).set_lag_ms(60'000);
  Condition(3).set_lacks_state("a file is damaged");
  EXPECT_THAT(After(0).problems(), ElementsAre(AllOf(HasSubstr("has no usable data"), HasSubstr("a file is damaged"))));
  v1::WholeCopy& copy = *Condition(3).mutable_copy();
  copy.set_bytes(50 * kGigabyte);
  copy.set_received_bytes(20 * kGigabyte);
  copy.set_left_ms(1'800'000);
  EXPECT_THAT(After(0).problems(), ElementsAre(HasSubstr("fetches a whole copy: 40 % of 50 GB, 30 min left")));
  copy.set_waiting("its disk has no room");
  EXPECT_THAT(After(0).problems(), ElementsAre(HasSubstr("which waits: its disk has no room")));
}

TEST_F(AilmentsTest, TheCopyOfANewMemberIsAProblemOnlyIfCopiesAreMissingOrItWaits) {
  AddReplica().set_learner(true);
  Condition(4).mutable_copy();
  EXPECT_THAT(After(20).problems(), IsEmpty());
  EXPECT_THAT(After(0).warnings(), ElementsAre(HasSubstr("db4:7420 fetches a whole copy")));
  Condition(4).mutable_copy()->set_waiting("its disk has no room");
  EXPECT_EQ(After(0).problems_size(), 1);
  Condition(4).mutable_copy()->clear_waiting();
  Replica(2).set_silent_ms(60'000);
  EXPECT_EQ(After(0).problems_size(), 1);
}

TEST_F(AilmentsTest, NamesTheFullDiskOfAFollower) {
  Condition(1).set_disk_free_bytes(kGigabyte);  // the shard's own line has it
  Condition(2).set_disk_free_bytes(4 * kGigabyte);
  Condition(3).set_disk_reserve_bytes(45 * kGigabyte);
  EXPECT_THAT(After(0).problems(), ElementsAre(HasSubstr("db2:7420 has only 4"), HasSubstr("db3:7420 has only 50 GB")));
}

TEST_F(AilmentsTest, NamesAWrongClockAndWarnsOnceOfTimeThatIsAhead) {
  Condition(2).mutable_clock()->set_offset_ms(-7'200'000);
  Condition(2).mutable_clock()->set_suspect(true);
  for (int id = 1; id <= 3; ++id) Condition(id).mutable_clock()->set_hybrid_ahead_ms(600'000);
  EXPECT_THAT(After(0).problems(), ElementsAre(AllOf(HasSubstr("clock of replica 2"), HasSubstr("h behind most"))));
  EXPECT_THAT(After(0).warnings(), ElementsAre(HasSubstr("10 min ahead of the clocks")));
}

TEST_F(AilmentsTest, WarnsOfASilentNameServerAndOfRepairedDamage) {
  Condition(1).set_name_server("no answer for db2");
  Condition(2).set_repaired_damage("000012.sst: wrong checksum");
  EXPECT_THAT(After(0).problems(), IsEmpty());
  EXPECT_THAT(After(0).warnings(), ElementsAre(AllOf(HasSubstr("db1:7420"), HasSubstr("DNS")),
                                               AllOf(HasSubstr("db2:7420"), HasSubstr("000012.sst"))));
}

TEST_F(AilmentsTest, NamesDamageThatStays) {
  Condition(1).mutable_file_check()->set_damage("000012.sst: wrong checksum");
  EXPECT_THAT(After(0).problems(), ElementsAre(AllOf(HasSubstr("db1:7420"), HasSubstr("000012.sst"))));
}

TEST_F(AilmentsTest, TellsALinkThatWorksOneWayFromASilentReplica) {
  Replica(2).set_silent_ms(8'000);
  (*Condition(2).mutable_unheard_ms())[1] = 8'000;
  (*Condition(1).mutable_unheard_ms())[2] = 400;
  EXPECT_THAT(After(0).problems(), ElementsAre(HasSubstr("firewalls from db1:7420 to db2:7420")));
  // What a silent replica has said before is out of date.
  (*Condition(1).mutable_unheard_ms())[2] = 8'000;
  Condition(2).set_sync_ms(60'000);
  EXPECT_THAT(After(0).problems(), IsEmpty());
}

}  // namespace
}  // namespace terrane::health
