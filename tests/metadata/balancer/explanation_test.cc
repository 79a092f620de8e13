// Makes the explanations of docs/reference/balancer.md. TERRANE_REWRITE_DOCS=1 writes them into the page.
#include "metadata/balancer/explanation.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <functional>

#include "absl/strings/str_join.h"
#include "common/runtime/process.h"
#include "metadata/balancer/small_cluster.h"

namespace terrane::balancer {
namespace {

struct Situation {
  const char* name;
  int shards;
  std::function<void(SmallCluster&)> make;  // the first chunk is explained
};

std::vector<Situation> Situations() {
  return {
      {"balanced", 2,
       [](SmallCluster& c) {
         c.Add(1, 400, 900);
         c.Add(2, 380, 800);
       }},
      {"a new shard", 2,
       [](SmallCluster& c) {
         c.Add(1, 400);
         c.Add(1, 400).resting = true;
       }},
      {"too large", 1, [](SmallCluster& c) { c.Add(1, 1200); }},
      {"a hot range", 2,
       [](SmallCluster& c) {
         c.Add(1, 400, 6000).shape = Shape::kSpread;
         c.Add(2, 400, 200);
       }},
      {"a hot key", 2,
       [](SmallCluster& c) {
         c.Add(1, 400, 6000).shape = Shape::kOneKey;
         c.Add(2, 400, 200);
       }},
      {"ascending keys", 2,
       [](SmallCluster& c) {
         c.Add(1, 400, 6000).shape = Shape::kWandering;
         c.Add(2, 400, 200);
       }},
      {"moved by hand", 2,
       [](SmallCluster& c) {
         c.Add(1, 400).pinned = true;
         c.Add(1, 400);
       }},
      {"outside its zone", 2,
       [](SmallCluster& c) {
         c.snapshot.shards[1].tags = {"eu"};
         c.snapshot.collections[0].zones = {{{"", std::nullopt}, "eu"}};
         c.Add(1, 400);
       }},
      {"a drain without room", 2,
       [](SmallCluster& c) {
         c.snapshot.shards[0].draining = true;
         c.snapshot.shards[1].used_bytes = 8400 * kMegabyte;
         c.Add(1, 400);
       }},
      {"a full disk", 2,
       [](SmallCluster& c) {
         c.Add(1, 400);
         c.snapshot.shards[0].used_bytes = 8800 * kMegabyte;
       }},
      {"small and idle", 1,
       [](SmallCluster& c) {
         c.Add(1, 3);
         c.Add(1, 4).copy = 1;
       }},
      {"a large database", 3,
       [](SmallCluster& c) {
         c.policy.spreads = true;
         c.AddUnsharded("app.users", 1, 600);
       }},
      {"spread, with ascending ids", 2,
       [](SmallCluster& c) {
         Collection& users = c.AddCollection("app.users");
         users.spread = users.ascending = true;
         c.Add(1, 300);
         c.Add(2, 300);
       }},
      {"a database on two shards", 2,
       [](SmallCluster& c) {
         c.AddUnsharded("blog.tags", 1, 2);
         c.AddUnsharded("blog.posts", 2, 30);
       }},
  };
}

TEST(ExplanationTest, TheManualShowsWhatThePlannerSays) {
  const std::string head = "| situation | explanation |\n|---|---|\n";
  std::string table = head;
  for (const Situation& situation : Situations()) {
    SmallCluster cluster(situation.shards);
    situation.make(cluster);
    StrAppend(&table, "| ", situation.name, " | ",
              absl::StrJoin(Explain(cluster.snapshot, cluster.policy, cluster.MakePlan(), 0), " "), " |\n");
  }
  const std::string path = TERRANE_SOURCE_DIR "/docs/reference/balancer.md";
  absl::StatusOr<std::string> page = ReadWholeFile(path);
  ASSERT_TRUE(page.ok()) << page.status();
  const size_t begin = page->find(head);
  ASSERT_NE(begin, std::string::npos);
  const size_t length = page->find("\n\n", begin) + 1 - begin;
  if (std::getenv("TERRANE_REWRITE_DOCS") != nullptr) {
    std::ofstream(path) << page->replace(begin, length, table);
    return;
  }
  EXPECT_EQ(page->substr(begin, length), table);
}

}  // namespace
}  // namespace terrane::balancer
