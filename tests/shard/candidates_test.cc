// Which documents a read looks at.
#include "shard/read/candidates.h"

#include "shard_fixture.h"

namespace terrane::shard {
namespace {

class CandidatesTest : public ShardFixture {
 protected:
  void SetUp() override {
    ShardFixture::SetUp();
    CreateWholeChunk();
    std::vector<std::string> documents;
    for (int i = 1; i <= 60; ++i) documents.push_back(StrCat(R"({"_id": )", i, R"(, "k": "k)", 100 + i, R"("})"));
    documents.push_back(R"({"_id": 61, "k": "k150"})");
    terrane::v1::ShardInsertResponse response;
    ASSERT_TRUE(Insert(InsertOf(std::move(documents), RouteTo()), &response).ok());
  }

  // The _ids of the documents that the cursor stands on.
  std::string Visited(std::string_view filter, const KeyRange& range = {"", std::nullopt}, int after = 0) {
    const auto view = host_->store().View(kCopy);
    const document::ShardKeyPattern pattern = *PatternOf(host_->core(), kCopy);
    auto cursor = Candidates(**view, kCopy, range, pattern, *document::Filter::Parse(Json(filter)), nullptr);
    if (after > 0) cursor->SeekAfter(KeyOf(StrCat("k", 100 + after)), IdOf(after));
    std::string ids;
    for (; cursor->Valid(); cursor->Next()) {
      StrAppend(&ids, *document::FindDirect(cursor->document(), "_id")->ToInt64(), " ");
    }
    EXPECT_TRUE(cursor->status().ok());
    return ids;
  }
};

TEST_F(CandidatesTest, VisitsOnlyListedKeys) {
  const char* filter = R"({"k": {"$in": ["k150", "k103", "k140", "never", "k104", "a"]}, "x": 1})";
  EXPECT_EQ(Visited(filter), "3 4 40 50 61 ");
  EXPECT_EQ(Visited(filter, {KeyOf("k104"), KeyOf("k150")}), "4 40 ");
  EXPECT_EQ(Visited(filter, {"", std::nullopt}, 4), "40 50 61 ");
  EXPECT_EQ(Visited(filter, {"", std::nullopt}, 20), "40 50 61 ");
  EXPECT_EQ(Visited(filter, {"", std::nullopt}, 50), "61 ");
  EXPECT_EQ(Visited(R"({"k": {"$in": []}})"), "");
  EXPECT_EQ(Visited(R"({"k": {"$gt": "k157"}})"), "58 59 60 ");
  EXPECT_EQ(Visited(R"({"k": {"$gt": "k157"}})", {"", std::nullopt}, 58), "59 60 ");
}

TEST_F(CandidatesTest, VisitsOnlyListedIdsOfAKey) {
  // 300 documents of one key, and 300 keys with one document each.
  std::vector<std::string> documents;
  for (int i = 1000; i < 1300; ++i) documents.push_back(StrCat(R"({"_id": )", i, R"(, "k": "many"})"));
  for (int i = 2000; i < 2300; ++i) documents.push_back(StrCat(R"({"_id": )", i, R"(, "k": "n)", i, R"("})"));
  terrane::v1::ShardInsertResponse response;
  ASSERT_TRUE(Insert(InsertOf(std::move(documents), RouteTo()), &response).ok());
  EXPECT_EQ(Visited(R"({"k": "many", "_id": {"$in": [1299, 1100, 1101, 5]}})"), "1100 1101 1299 ");
  EXPECT_EQ(Visited(R"({"k": "many", "_id": 1250.0})"), "1250 ");
  EXPECT_EQ(Visited(R"({"k": {"$in": ["many", "n2200", "n2299"]}, "_id": {"$in": [1003, 2200, 2201]}})"), "1003 2200 ");
  EXPECT_EQ(Visited(R"({"_id": {"$in": [61, 1299, 2299]}})"), "61 1299 2299 ");
  EXPECT_EQ(Visited(R"({"k": "many", "_id": {"$in": []}})"), "");
  EXPECT_EQ(Visited(R"({"k": "many", "_id": {"$gt": 1297}, "x": 1})").substr(0, 10), "1000 1001 ") << "no list";
}

}  // namespace
}  // namespace terrane::shard
