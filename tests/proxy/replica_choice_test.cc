#include "proxy/route/replica_choice.h"

#include <gtest/gtest.h>

#include <set>

namespace terrane::proxy {
namespace {

using namespace std::chrono_literals;

class ReplicaChoiceTest : public ::testing::Test {
 protected:
  using Outcome = ReplicaChoice::Outcome;
  using Names = std::set<std::string>;

  void SetUp() override { choice_.SetReplicas({"leader", "a", "b"}); }
  ReplicaChoice& choice() { return choice_; }
  Names Chosen(const std::vector<std::string>& tried = {}, const v1::ReadOptions& read = {}) {
    Names names;
    for (int i = 0; i < 6; ++i) names.insert(choice_.Choose("leader", tried, read));
    return names;
  }
  void Read(std::string_view replica, Outcome outcome, std::chrono::milliseconds duration) {
    now_ += duration + 1ms;
    choice_.Note(replica, outcome, now_ - duration, now_);
  }
  std::string ProbeAfter(std::chrono::milliseconds time) { return choice_.TakeProbe(now_ += time); }

 private:
  ReplicaChoice choice_;
  MonotonicTime now_{1h};
};

TEST_F(ReplicaChoiceTest, PrefersFollowersThenTheLeaderThenSkippedOnes) {
  EXPECT_EQ(Chosen(), (Names{"a", "b"}));
  Read("a", Outcome::kRefused, 1ms);
  choice().SetReplicas({"a", "b", "leader"});
  EXPECT_EQ(Chosen(), Names{"b"});
  EXPECT_EQ(Chosen({"b"}), Names{"leader"});
  EXPECT_EQ(Chosen({"b", "leader"}), Names{"a"});
}

TEST_F(ReplicaChoiceTest, ChoosesByRegionAndThenByDistance) {
  choice().SetReplicas({"leader", "a", "b", "c"}, {"eu", "us", "us", "ap"});
  const auto distance = [](const std::string& replica) { return replica == "a" ? 30ms : replica == "b" ? 33ms : 90ms; };
  choice().UpdateDistances("eu", distance, MonotonicTime(1h));
  v1::ReadOptions read;
  EXPECT_EQ(Chosen({}, read), (Names{"a", "b"}));
  read.set_nearest(true);
  EXPECT_EQ(Chosen({}, read), Names{"leader"});
  read.add_regions("ap");
  EXPECT_EQ(Chosen({}, read), Names{"c"});
  EXPECT_EQ(Chosen({"c"}, read), Names{""});
  read.add_regions("us");
  EXPECT_EQ(Chosen({"c"}, read), (Names{"a", "b"}));
}

TEST_F(ReplicaChoiceTest, OnlyAProbeBringsASilentReplicaBack) {
  Read("a", Outcome::kTimedOut, 1s);
  EXPECT_EQ(ProbeAfter(0ms), "");
  EXPECT_EQ(ProbeAfter(1h), "a");
  EXPECT_EQ(ProbeAfter(500ms), "");
  Read("a", Outcome::kTimedOut, 1s);
  EXPECT_EQ(ProbeAfter(2s), "a");
  EXPECT_EQ(Chosen(), Names{"b"});
  Read("a", Outcome::kAnswered, 1ms);
  EXPECT_EQ(Chosen(), (Names{"a", "b"}));
  EXPECT_EQ(ProbeAfter(1h), "");
}

TEST_F(ReplicaChoiceTest, SkipsAReplicaWhileItIsMuchSlowerThanAnother) {
  Read("b", Outcome::kAnswered, 2ms);
  for (const auto duration : {400ms, 400ms, 3ms, 400ms, 400ms, 400ms}) Read("a", Outcome::kAnswered, duration);
  EXPECT_EQ(Chosen(), (Names{"a", "b"}));
  for (int i = 0; i < 2; ++i) {
    Read("a", Outcome::kAnswered, 400ms);
    EXPECT_EQ(Chosen(), Names{"b"});
  }
  Read("a", Outcome::kAnswered, 3ms);
  EXPECT_EQ(Chosen(), (Names{"a", "b"}));
}

TEST_F(ReplicaChoiceTest, LongReadsAndShortDeadlinesAreNotTheFaultOfAReplica) {
  for (int i = 0; i < 10; ++i) Read(i % 2 == 0 ? "a" : "b", Outcome::kAnswered, 800ms);
  Read("a", Outcome::kTimedOut, 5ms);
  EXPECT_EQ(Chosen(), (Names{"a", "b"}));
  Read("a", Outcome::kTimedOut, 1s);
  Read("b", Outcome::kRefused, 1ms);
  choice().Excuse("a");
  choice().Excuse("b");
  EXPECT_EQ(Chosen(), Names{"a"});
}

}  // namespace
}  // namespace terrane::proxy
