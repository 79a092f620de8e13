#include "cluster/health/survivors.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/strings.h"

namespace terrane::health {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

AskedMember SilentMember(const std::string& shard, int id) {
  return {shard, StrCat("db", id, ":7420"), std::nullopt};
}

AskedMember AnsweringMember(const std::string& shard, int id, uint64_t leader = 0) {
  AskedMember member = SilentMember(shard, id);
  v1::LogReport& report = member.report.emplace();
  report.set_replica_id(static_cast<uint64_t>(id));
  report.set_has_data(true);
  report.set_last(50);
  report.set_leader(leader);
  report.set_has_leader(leader != 0);
  for (uint64_t voter = 1; voter <= 3; ++voter) {
    report.add_voters(voter);
    (*report.mutable_members())[voter] = StrCat("db", voter, ":7420");
  }
  return member;
}

TEST(SurvivorsTest, NamesTheMissingMembersAndTheNextStep) {
  // The proxy knows a former member, but not member 1.
  const std::vector asked = {SilentMember("", 9),   SilentMember("", 2),         AnsweringMember("", 3),
                             SilentMember("s1", 1), AnsweringMember("s1", 3),    AnsweringMember("s2", 1, 1),
                             SilentMember("s2", 2), AnsweringMember("s2", 3, 1), SilentMember("s3", 4)};
  const v1::SurveyReplicasResponse survey = ViewOfSurvivors(asked, 1'800);
  EXPECT_FALSE(survey.metadata_has_majority());
  EXPECT_THAT(
      survey.status().problems(),
      ElementsAre("the metadata service has no majority: this proxy reaches 1 of 3 nodes. Start the processes at "
                  "db1:7420 and db2:7420, or check the network. If they are lost for good: terrane metadata recover",
                  HasSubstr("If they are lost for good: terrane shard recover s1"),
                  "shard s3 has no leader: this proxy reaches 0 of 1 replicas. Start the process at db4:7420, or "
                  "check the network. If the disks are lost for good: terrane shard restore s3 BACKUP"));
  EXPECT_THAT(survey.status().warnings(), ElementsAre("1800 further shards were not asked"));
  ASSERT_EQ(survey.status().replicas_size(), 10);
  EXPECT_EQ(survey.status().replicas(2).last(), 50U);
  EXPECT_TRUE(survey.status().replicas(6).leader());
}

TEST(SurvivorsTest, AdvisesNoRecoveryWhileAnyMemberHasALeader) {
  const std::vector asked = {SilentMember("", 1), SilentMember("", 2), AnsweringMember("", 3, 1)};
  const v1::SurveyReplicasResponse survey = ViewOfSurvivors(asked, 0);
  EXPECT_TRUE(survey.metadata_has_majority());
  EXPECT_THAT(survey.status().problems(), ElementsAre(HasSubstr("Check the network from this proxy to its leader")));
}

TEST(SurvivorsTest, NamesMembersWithoutALog) {
  std::vector asked = {AnsweringMember("", 1), AnsweringMember("", 2), AnsweringMember("", 3)};
  const auto problems_without_log = [&](size_t member) {
    asked[member].report->set_last(0);
    asked[member].report->mutable_condition();
    return ViewOfSurvivors(asked, 0).status().problems();
  };
  EXPECT_THAT(problems_without_log(0), ElementsAre(HasSubstr("have elected no leader")));
  EXPECT_THAT(problems_without_log(1),
              ElementsAre(::testing::ContainsRegex("db1:7420 and db2:7420.*metadata recover")));
  EXPECT_THAT(problems_without_log(2), ElementsAre(HasSubstr("terrane metadata rebuild")));
}

TEST(SurvivorsTest, CountsAMemberWithTwoAddressesOnce) {
  std::vector asked = {AnsweringMember("", 3), AnsweringMember("", 3)};
  asked[1].endpoint = "10.0.0.3:7420";
  EXPECT_FALSE(ViewOfSurvivors(asked, 0).metadata_has_majority());
  asked[1] = AnsweringMember("", 2);
  EXPECT_THAT(ViewOfSurvivors(asked, 0).status().problems(), ElementsAre(HasSubstr("have elected no leader")));
}

}  // namespace
}  // namespace terrane::health
