// The pure translations between what drivers send and what the proxy takes.
#include <gtest/gtest.h>

#include "proxy/mongo/concerns.h"
#include "proxy/mongo/sharding/chunk_bounds.h"
#include "proxy/mongo/variables.h"
#include "wire_client.h"

namespace terrane::mongo {
namespace {

TEST(TranslationTest, ReplacesVariablesOnlyInExpressionsThatSeeThem) {
  Arguments arguments("find", kEmptyDocument);
  Variables variables(Bson("{'x': 3}"), &arguments);
  EXPECT_EQ(Json(variables.InFilter(Bson("{'a': '$$x', '$or': [{'$expr': ['$$x', '$$xy', {'$literal': '$$x'}]}]}"))),
            "{'a': '$$x', '$or': [{'$expr': [{'$literal': 3}, '$$xy', {'$literal': '$$x'}]}]}");
  EXPECT_EQ(
      Json(variables.InProjection(Bson("{'m': {'$map': {'input': ['$$x'], 'as': 'x', 'in': '$$x'}}, 'p': '$$x.a'}"))),
      "{'m': {'$map': {'input': [{'$literal': 3}], 'as': 'x', 'in': '$$x'}}, "
      "'p': {'$let': {'vars': {'x': {'$literal': 3}}, 'in': '$$x.a'}}}");
  EXPECT_TRUE(arguments.Finish().ok());
}

TEST(TranslationTest, KeepsTheOrderOfBoundsWithALaterHashedField) {
  const auto pattern = *document::ShardKeyPattern::Parse(Bson("{'a': 1, 'b': 'hashed'}"));
  std::string before;
  for (const char* bound :
       {"{'a': 'eu', 'b': {'$minKey': 1}}", "{'a': 'eu', 'b': -5000000000}", "{'a': 'eu', 'b': 5000000000}",
        "{'a': 'eu', 'b': {'$maxKey': 1}}", "{'a': 'us', 'b': {'$minKey': 1}}"}) {
    const std::string key = *ReadBound(pattern, Bson(bound));
    EXPECT_EQ(ShowBound(pattern, key), Bson(bound)) << bound;
    EXPECT_GT(key, before) << bound;
    before = key;
  }
}

TEST(TranslationTest, ReadsTheBoundsThatItShows) {
  const auto pattern = *document::ShardKeyPattern::Parse(Bson("{'a': 'hashed', 'b': 1}"));
  std::vector<std::string> keys = pattern.InitialSplitPoints(4);
  EXPECT_EQ(Json(ShowBound(pattern, keys[1])), "{'a': 0, 'b': {'$minKey': 1}}");
  EXPECT_EQ(Json(ShowBound(pattern, std::nullopt)), "{'a': {'$maxKey': 1}, 'b': {'$maxKey': 1}}");
  keys.emplace_back();
  keys.push_back(*pattern.EncodeFromDocument(Bson("{'a': 'x', 'b': 5}")));
  for (const std::string& key : keys) EXPECT_EQ(*ReadBound(pattern, ShowBound(pattern, key)), key);
}

TEST(TranslationTest, WeakensReadsAndWritesOnlyWhenAsked) {
  const auto read = [](std::string_view preference, std::string_view concern) {
    v1::ReadOptions options;
    EXPECT_TRUE(ReadOptionsOf(Bson(preference), Bson(concern), &options).ok());
    return options.ShortDebugString();
  };
  EXPECT_EQ(read("{'mode': 'primaryPreferred'}", "{'level': 'majority'}"), "or_stale: true");
  EXPECT_EQ(read("{'mode': 'primary'}", "{'level': 'majority'}"), "");
  EXPECT_EQ(read("{}", "{'level': 'local'}"), "mode: LOCAL");
  EXPECT_EQ(read("{'mode': 'nearest', 'maxStalenessSeconds': 90, 'tags': []}", "{}"),
            "mode: FOLLOWER max_staleness_ms: 90000 nearest: true or_stale: true");
  EXPECT_EQ(read("{'mode': 'secondaryPreferred', 'tags': [{'region': 'eu'}, {}]}", "{}"),
            R"(mode: FOLLOWER regions: "eu" regions: "" or_leader: true or_stale: true)");
  EXPECT_EQ(read("{'mode': 'secondary'}", "{'level': 'linearizable'}"), "whole_commits: true");
  for (const char* concern : {"{'j': false}", "{'w': 'majority', 'wtimeout': 5}", "{'w': 2}"})
    EXPECT_EQ(*DurabilityOf(Bson(concern)), v1::MAJORITY);
  EXPECT_EQ(*DurabilityOf(Bson("{'w': 1}")), v1::LEADER);
}

}  // namespace

}  // namespace terrane::mongo
