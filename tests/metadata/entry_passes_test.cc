#include "metadata/catalog/entry_passes.h"

#include <gtest/gtest.h>

#include "metadata/catalog/global_index_loop.h"

namespace terrane::metadata {
namespace {

class EntryPassesTest : public ::testing::Test {
 protected:
  // It has two steps, from "a" and from "m".
  EntryPasses::Progress Ask(uint32_t collection = 1) {
    const auto divide = [collection] {
      std::vector<v1::EntryWork> steps;
      for (const char* min : {"a", "m"}) {
        v1::EntryWork& work = steps.emplace_back();
        work.set_kind(v1::EntryWork::FILL);
        work.set_collection_id(collection);
        work.mutable_range()->set_min(min);
      }
      return steps;
    };
    return passes_.Ask(std::to_string(collection), divide, now_);
  }
  v1::EntryWork Exchange(const v1::EntryReport& report = {}) { return passes_.Exchange(report, now_); }
  // Without `reached`, the step is done.
  static v1::EntryReport ReportOf(const v1::EntryWork& work, const std::string& reached = "") {
    v1::EntryReport report;
    report.set_ticket(work.ticket());
    report.set_done(reached.empty());
    report.set_reached(reached);
    report.set_seen(10);
    return report;
  }

  EntryPasses passes_{UINT64_MAX};
  MonotonicTime now_{};
};

TEST_F(EntryPassesTest, HasReachedOnlyWhatTheFirstStepHas) {
  Ask();
  const v1::EntryWork first = Exchange();
  const v1::EntryWork second = Exchange();
  EXPECT_EQ(Exchange(ReportOf(second)).kind(), v1::EntryWork::NONE);
  EXPECT_EQ(Ask().reached, "a");
  v1::EntryReport part = ReportOf(first, "c");
  part.set_resume("within c");
  const v1::EntryWork rest = Exchange(part);
  EXPECT_EQ(rest.range().min(), "c");
  EXPECT_EQ(rest.resume(), "within c");
  EXPECT_EQ(Ask().reached, "c");
  EXPECT_FALSE(Ask().is_done);
  Exchange(part);  // its answer was lost
  Exchange(ReportOf(rest));
  EXPECT_TRUE(Ask().is_done);
  EXPECT_EQ(Ask().seen, 30);
}

TEST_F(EntryPassesTest, GivesTheStepOfASilentProxyToAnotherOne) {
  Ask();
  const v1::EntryWork silent = Exchange();
  Exchange(ReportOf(Exchange()));
  now_ += std::chrono::seconds(20);
  const v1::EntryWork again = Exchange();
  EXPECT_EQ(again.range().min(), "a");
  Exchange(ReportOf(silent));
  Exchange(ReportOf(again));
  EXPECT_TRUE(Ask().is_done);
  EXPECT_EQ(Ask().seen, 20);
}

TEST_F(EntryPassesTest, LetsAFailedStepRestAndKeepsItsDuplicates) {
  Ask();
  v1::EntryReport failed = ReportOf(Exchange(), "b");
  failed.set_problem("no leader");
  failed.add_duplicates()->set_text("twice");
  EXPECT_EQ(Exchange(failed).range().min(), "m");
  EXPECT_EQ(Ask().problem, "no leader");
  now_ += std::chrono::seconds(1);
  const v1::EntryWork again = Exchange();
  EXPECT_EQ(again.range().min(), "b");
  Exchange(ReportOf(again));
  EXPECT_EQ(Ask().problem, "");
  EXPECT_EQ(Ask().duplicates.size(), 1u);
}

TEST_F(EntryPassesTest, LetsPassesTakeTurns) {
  Ask(1);
  Ask(2);
  for (const uint32_t collection : {1u, 2u, 1u, 2u}) EXPECT_EQ(Exchange().collection_id(), collection);
}

TEST_F(EntryPassesTest, ForgetsAPassThatNobodyAsksFor) {
  Ask(1);
  Ask(2);
  now_ += std::chrono::minutes(2);
  Ask(2);
  EXPECT_EQ(Exchange().collection_id(), 2u);
  EXPECT_FALSE(passes_.Find("1").has_value());
}

TEST_F(EntryPassesTest, IgnoresAReportForAnEarlierPassOfTheSameName) {
  Ask();
  const v1::EntryWork old = Exchange();
  passes_.End("1");
  Ask();
  Exchange();
  Exchange(ReportOf(old));
  EXPECT_EQ(Ask().seen, 0);
}

TEST(PauseAfterSweepTest, AimsAtAFifthOfLeftoversWithinItsBounds) {
  using std::chrono::hours;
  EXPECT_EQ(PauseAfterSweep(1000, 200, hours(4)), hours(4));
  EXPECT_EQ(PauseAfterSweep(1000, 800, hours(4)), hours(1));
  EXPECT_EQ(PauseAfterSweep(1000, 1, hours(4)), hours(8));
  EXPECT_EQ(PauseAfterSweep(0, 0, hours(4)), hours(8));
  EXPECT_EQ(PauseAfterSweep(1000, 0, hours(1000)), hours(7 * 24));
  EXPECT_EQ(PauseAfterSweep(1000, 200, hours(-1)), std::chrono::minutes(10));  // the clock has jumped back
}

}  // namespace
}  // namespace terrane::metadata
