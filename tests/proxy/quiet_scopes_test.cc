#include "proxy/changes/quiet_scopes.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>

#include "common/base/random.h"
#include "common/limits/change_scope.h"

namespace terrane::proxy {
namespace {

const std::array<std::string, 3> kWatchedNames = {"a.x", "a.y", "b.z"};  // with the ids 0, 1 and 2
const std::array<std::string, 4> kWatchedScopes = {"a.x", "a", "b.z", ""};
const std::array<std::string, 3> kWatchedSources = {kCatalogSource, "s1", "s2"};

// A cluster whose sources have all changes up to its present time.
class WatchedCluster {
 public:
  uint64_t Tick() { return ++now_; }
  void Change(const std::string& source, uint32_t collection) { changes_.push_back({source, collection, Tick()}); }

  uint64_t LastChangeIn(std::string_view scope, uint64_t until) const {
    uint64_t last = 0;
    for (const Made& change : changes_) {
      if (change.time <= until && IsInScope(kWatchedNames[change.collection], scope)) last = change.time;
    }
    return last;
  }

  v1::WatchChangesResponse Answer(const std::string& source, const v1::WatchChangesRequest& question) const {
    v1::WatchChangesResponse answer;
    for (const Made& change : changes_) {
      const auto is_asked = [&](const auto& one) {
        return one.collection_id() == change.collection && one.after() < change.time;
      };
      const bool is_of_catalog = source == kCatalogSource;
      if (change.source != source ||
          !(is_of_catalog ? question.after() < change.time : std::ranges::any_of(question.collections(), is_asked)))
        continue;
      v1::WatchChangesResponse::Changed& one = *answer.add_changed();
      is_of_catalog ? one.set_name(kWatchedNames[change.collection]) : one.set_collection_id(change.collection);
      one.set_time(change.time);
    }
    return answer;
  }

 private:
  struct Made {
    std::string source;
    uint32_t collection = 0;
    uint64_t time = 0;
  };
  std::vector<Made> changes_;
  uint64_t now_ = 0;
};

v1::ChangeSourcesResponse SourcesOfScope(std::string_view scope) {
  v1::ChangeSourcesResponse sources;
  for (const char* shard : {"s1", "s2"}) sources.add_shards(shard);
  for (uint32_t id = 0; id < kWatchedNames.size(); ++id) {
    if (IsInScope(kWatchedNames[id], scope)) sources.add_names()->set_collection_id(id);
  }
  return sources;
}

TEST(QuietScopesTest, NeverPassesAChangeWhateverTheOrderOfAnswers) {
  const MonotonicTime now{0};
  int prolonged = 0;
  for (uint64_t seed = 0; seed < 300; ++seed) {
    Random random(seed);
    const auto index = [&](size_t size) {
      return static_cast<size_t>(random.Between(0, static_cast<int64_t>(size) - 1));
    };
    WatchedCluster cluster;
    QuietScopes quiet;
    std::vector<std::function<void()>> under_way;
    std::map<std::string, uint64_t> last_page;
    for (int step = 0; step < 300; ++step) {
      const std::string& scope = kWatchedScopes[index(kWatchedScopes.size())];
      const std::string& source = kWatchedSources[index(kWatchedSources.size())];
      if (random.OneIn(20)) {
        cluster.Change(source, static_cast<uint32_t>(index(kWatchedNames.size())));
      } else if (random.OneIn(8)) {
        const uint64_t until = last_page[scope] = cluster.Tick();
        under_way.emplace_back([&quiet, scope, until, now, since = cluster.LastChangeIn(scope, until) + 1] {
          quiet.Add(scope, SourcesOfScope(scope), since, until, now);
        });
      } else if (random.OneIn(2) && !under_way.empty()) {
        std::swap(under_way[index(under_way.size())], under_way.back());
        under_way.back()();
        under_way.pop_back();
      } else if (const auto question = quiet.Question(source, random.OneIn(4) ? 0 : cluster.Tick())) {
        under_way.emplace_back([&quiet, source, question, answer = cluster.Answer(source, *question)] {
          quiet.TakeAnswer(source, *question, answer);
        });
      }
      for (const auto& [watched, page] : last_page) {
        const QuietScopes::Span* const span = quiet.Find(watched, page + 1, now);
        if (span == nullptr) continue;
        ASSERT_LT(cluster.LastChangeIn(watched, span->Until()), span->since) << "seed " << seed << ", step " << step;
        if (span->Until() > page) ++prolonged;
      }
    }
  }
  EXPECT_GT(prolonged, 1000);
}

TEST(QuietScopesTest, EndsOnlyTheScopesOfAChange) {
  const MonotonicTime now{0};
  WatchedCluster cluster;
  QuietScopes quiet;
  const uint64_t until = cluster.Tick();
  for (const std::string& scope : kWatchedScopes) ASSERT_TRUE(quiet.Add(scope, SourcesOfScope(scope), 1, until, now));
  cluster.Change("s2", 1);
  const v1::WatchChangesRequest question = quiet.Question("s2", 0).value_or(v1::WatchChangesRequest());
  EXPECT_EQ(quiet.TakeAnswer("s2", question, cluster.Answer("s2", question)), (QuietScopes::Ended{{"a", 2}, {"", 2}}));
  EXPECT_FALSE(quiet.Question("s3", 0).has_value());
  EXPECT_EQ(quiet.TakeFailure("s1"), (QuietScopes::Ended{{"a.x", 0}, {"b.z", 0}}));
}

TEST(QuietScopesTest, DoesNotPassACommitThatALateAnswerShowsOnlyAsPrepared) {
  const MonotonicTime now{0};
  QuietScopes quiet;
  ASSERT_TRUE(quiet.Add("a.x", SourcesOfScope("a.x"), 1, 10, now));
  const v1::WatchChangesRequest question = quiet.Question("s1", 40).value_or(v1::WatchChangesRequest());
  v1::WatchChangesResponse prepared;
  prepared.add_changed()->set_time(20);
  quiet.Add("a.x", SourcesOfScope("a.x"), 11, 25, now);  // the commit counts at 30
  quiet.TakeAnswer("s1", question, prepared);
  const QuietScopes::Span* const span = quiet.Find("a.x", 11, now);
  ASSERT_NE(span, nullptr);
  EXPECT_EQ(span->closed.at("s1"), 25U);
}

TEST(QuietScopesTest, ForgetsAScopeThatNoStreamUses) {
  const MonotonicTime now{0};
  QuietScopes quiet;
  ASSERT_TRUE(quiet.Add("a", SourcesOfScope("a"), 1, 1, now));
  quiet.ForgetUnused(now + QuietScopes::kKeptFor / 2);
  EXPECT_TRUE(quiet.Question("s1", 0).has_value());
  quiet.ForgetUnused(now + 2 * QuietScopes::kKeptFor);
  EXPECT_FALSE(quiet.Question("s1", 0).has_value());
}

}  // namespace
}  // namespace terrane::proxy
