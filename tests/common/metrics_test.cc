#include "common/runtime/metrics.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace terrane::metrics {
namespace {

TEST(MetricsTest, KeepsSamplesOfOneNameTogetherAndEscapesLabels) {
  Page page;
  page.Gauge("b", "B.", {{"shard", "a\"\\\n"}}, 1.5);
  page.Counter("a_total", "A.", {}, int64_t{12'345'678'901});
  page.Gauge("b", "B.", {{"shard", "s2"}, {"x", "y"}}, true);
  EXPECT_EQ(page.Text(),
            "# HELP a_total A.\n# TYPE a_total counter\na_total 12345678901\n"
            "# HELP b B.\n# TYPE b gauge\nb{shard=\"a\\\"\\\\\\n\"} 1.5\nb{shard=\"s2\",x=\"y\"} 1\n");
}

TEST(MetricsTest, CountsEachDurationInAllBucketsThatHoldIt) {
  Durations durations;
  durations.Record(std::chrono::milliseconds(500));
  durations.Record(std::chrono::seconds(60));
  Page page;
  page.Histogram("t", "T.", {}, durations);
  EXPECT_THAT(page.Text(),
              ::testing::EndsWith("t_bucket{le=\"0.25\"} 0\nt_bucket{le=\"0.5\"} 1\nt_bucket{le=\"1\"} 1\n"
                                  "t_bucket{le=\"2.5\"} 1\nt_bucket{le=\"10\"} 1\nt_bucket{le=\"+Inf\"} 2\n"
                                  "t_sum 60.5\nt_count 2\n"));
}

TEST(MetricsTest, ForgetsASourceThatHasEnded) {
  {
    const Source source([](Page* page) { page->Gauge("here", "H.", {}, 1); });
    EXPECT_THAT(Scrape(), ::testing::HasSubstr("here 1\n"));
  }
  EXPECT_EQ(Scrape(), "");
}

}  // namespace
}  // namespace terrane::metrics
