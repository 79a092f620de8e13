// Which way a statement takes, and which statements run side by side or share a request.
#include "proxy/write/write_router.h"

#include <gtest/gtest.h>

#include <deque>
#include <memory>
#include <string>

#include "cluster/routing/range_proto.h"
#include "common/base/status.h"
#include "common/limits/feature_level.h"
#include "document/builder.h"

namespace terrane::proxy {
namespace {

// The shard key is k. The chunks begin at 10, 20 and 30, and lie on the shards a and b in turn.
class WriteRouterTest : public ::testing::Test {
 protected:
  WriteRouterTest() {
    const std::string key = document::Builder().Append("k", 1).Finish();
    collection_.id = CollectionId(1);
    collection_.pattern = document::ShardKeyPattern::Parse(key).value();
    collection_.needs_key = false;
    SetLevel(kVersion02Level);
  }
  void SetLevel(uint32_t level) {
    const auto border = [this](int k) {
      return collection_.KeyOf(document::Builder().Append("k", k).Finish()).value();
    };
    v1::WatchEvent event;
    event.set_revision(1);
    event.set_snapshot(true);
    event.set_feature_level(level);
    v1::Collection& listed = *event.add_collections();
    listed.set_id(1);
    listed.set_name("shop.orders");
    listed.set_state(v1::Collection::READY);
    for (int i = 0; i < 4; ++i) {
      KeyRange range{i == 0 ? "" : border(10 * i), std::nullopt};
      if (i < 3) range.max = border(10 * i + 10);
      v1::Chunk& chunk = *event.add_chunks();
      chunk.set_collection_id(1);
      routing::ToProto(range, chunk.mutable_range());
      chunk.set_token(1);
      chunk.set_copy_id(1 + i % 2);
      chunk.set_shard(i % 2 == 0 ? "a" : "b");
    }
    map_ = routing::ChunkMap().With(event);
  }
  WriteRouting Routing() const { return {*map_, collection_}; }

  Write* Planned(const ListedStatement& statement) {
    Write& write = writes_.emplace_back();
    const absl::Status planned = PlanWrite({collection_, v1::EXTENDED_JSON, 1}, statement, std::nullopt, &write);
    EXPECT_TRUE(planned.ok()) << planned;
    return &write;
  }
  Write* Update(std::string_view filter, std::string_view update = R"({"$inc": {"n": 1}})") {
    return Planned({.filter = filter, .update = update});
  }
  Write* Upsert(std::string_view filter) {
    return Planned({.filter = filter, .update = R"({"$set": {"n": 1}})", .upsert = true});
  }
  Write* UpdateAll() { return Planned({.filter = "{}", .update = R"({"$set": {"n": 1}})", .multi = true}); }

  // The places of the statements in `all`.
  static std::string PlacesOf(const Lane& some, const Lane& all) {
    std::string text;
    for (const Write* const write : some) StrAppend(&text, std::ranges::find(all, write) - all.begin());
    return text;
  }
  // "02 1; 3": 0 and 2 run one after the other, beside 1. Then 3 runs.
  std::string Schedule(const Lane& all) const {
    std::string text;
    for (std::span<Write* const> rest = all; !rest.empty();) {
      if (!text.empty()) text += ";";
      for (const Lane& lane : TakeLanes(Routing(), &rest))
        StrAppend(&text, text.empty() ? "" : " ", PlacesOf(lane, all));
    }
    return text;
  }
  std::string Batch(const Lane& lane, bool ordered) const {
    return PlacesOf(NextBatch(Routing(), lane, ordered, 100).writes, lane);
  }

  OpenCollection collection_;
  std::shared_ptr<const routing::ChunkMap> map_;
  std::deque<Write> writes_;
};

TEST_F(WriteRouterTest, TheKeysOfAFilterDecideTheWay) {
  EXPECT_EQ(WayOf(Routing(), *Update(R"({"k": 1})")), Way::kOneChunk);
  EXPECT_EQ(WayOf(Routing(), *Update(R"({"k": {"$in": [11, 12]}})")), Way::kOneChunk);
  EXPECT_EQ(WayOf(Routing(), *Update(R"({"k": {"$in": [1, 12]}})")), Way::kFirstMatch);
  EXPECT_EQ(WayOf(Routing(), *UpdateAll()), Way::kAllMatches);
  EXPECT_EQ(WayOf(Routing(), *Upsert(R"({"k": 1})")), Way::kOneChunk);
  EXPECT_EQ(WayOf(Routing(), *Upsert(R"({"mail": "x"})")), Way::kKeyless);
}

TEST_F(WriteRouterTest, ARepeatableWriteThatCouldChooseTwoDocumentsIsATransaction) {
  const WriteRouting repeatable{.map = *map_, .collection = collection_, .is_repeatable = true};
  EXPECT_EQ(WayOf(repeatable, *Update(R"({"mail": "x"})")), Way::kKeyless);
  EXPECT_EQ(WayOf(repeatable, *Update(R"({"_id": 1})")), Way::kFirstMatch);
}

TEST_F(WriteRouterTest, ShardsWorkSideBySide) {
  EXPECT_EQ(Schedule({Upsert(R"({"k": 1})"), Update(R"({"k": 11})"), Update(R"({"k": 21})"), Update(R"({"k": 1})")}),
            "023 1");
}

TEST_F(WriteRouterTest, TheChunksOfAnOlderShardWorkSideBySide) {
  SetLevel(kVersion02Level - 1);
  EXPECT_EQ(Schedule({Update(R"({"k": 1})"), Update(R"({"k": 21})"), Update(R"({"k": 2})")}), "02 1");
}

TEST_F(WriteRouterTest, StatementsThatMayMeetOneDocumentKeepTheirOrder) {
  EXPECT_EQ(Schedule({Upsert(R"({"k": 1, "_id": 1})"), Update(R"({"_id": 1})"), Update(R"({"k": 1, "_id": 1})")}),
            "0; 1; 2");
  EXPECT_EQ(Schedule({Upsert(R"({"k": 1, "_id": 1})"), Update(R"({"_id": 2})"), Update(R"({"_id": 3})")}), "0 1 2");
  EXPECT_EQ(Schedule({Update(R"({"_id": 2})"), Update(R"({"k": 1})")}), "0; 1");
  EXPECT_EQ(Schedule({Update(R"({"k": 1})"), UpdateAll(), Update(R"({"k": 11, "_id": 1})")}), "0; 1; 2");
}

TEST_F(WriteRouterTest, NoStatementPassesAChangeOfTheShardKey) {
  EXPECT_EQ(Schedule({Update(R"({"k": 1})", R"({"$inc": {"k": 10}})"), Update(R"({"k": 11})")}), "0; 1");
  EXPECT_EQ(Schedule({Update(R"({"k": 1})", R"({"$set": {"k": 11}})"), Update(R"({"k": 11})")}), "0; 1");
  EXPECT_EQ(Schedule({Update(R"({"k": 1})", R"({"$set": {"k": 1}})"), Update(R"({"k": 11})")}), "0 1");
}

TEST_F(WriteRouterTest, OneRequestCoversAllChunksOfAShardUnlessItIsOrdered) {
  const Lane lane = {Update(R"({"k": 1, "_id": 1})"), Update(R"({"k": 2, "_id": 2})"), Update(R"({"k": 21, "_id": 3})"),
                     Update(R"({"k": 3, "_id": 4})"), Update(R"({"k": 4})")};
  EXPECT_EQ(Batch(lane, /*ordered=*/false), "01234");
  EXPECT_EQ(NextBatch(Routing(), lane, /*ordered=*/false, 100).chunk_of, (std::vector<uint32_t>{0, 0, 1, 0, 0}));
  EXPECT_EQ(Batch(lane, /*ordered=*/true), "01");
  SetLevel(kVersion02Level - 1);
  EXPECT_EQ(Batch(lane, /*ordered=*/false), "013") << "an older shard takes named documents of one chunk";
}

TEST(WritePlanTest, AResumeTokenStillFitsWhenTheClusterHasChangedItsIcu) {
  const ListedStatement all{
      .filter = R"({"name": "ann", "$collation": {"locale": "sv"}})", .update = R"({"$inc": {"n": 1}})", .multi = true};
  OpenCollection collection;
  Write before, after;
  ASSERT_TRUE(PlanWrite({collection, v1::EXTENDED_JSON, 1}, all, std::nullopt, &before).ok());
  collection.icu = document::IcuVersionOf(document::Libraries::kOwn);
  ASSERT_TRUE(PlanWrite({collection, v1::EXTENDED_JSON, 1}, all, std::nullopt, &after).ok());
  EXPECT_NE(before.statement.options().collation(), after.statement.options().collation());
  EXPECT_EQ(before.checksum, after.checksum);
}

}  // namespace
}  // namespace terrane::proxy
