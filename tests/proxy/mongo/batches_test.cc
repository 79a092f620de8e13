// Cursors of a real proxy.
#include <algorithm>
#include <numeric>

#include "gateway_fixture.h"

namespace terrane::mongo {
namespace {

// Adds the `_id`s of the batch, and returns the id of the cursor.
int64_t TakeBatch(const std::string& answer, std::vector<int64_t>* ids) {
  const std::optional<ValueView> cursor = FindDirect(answer, "cursor");
  if (!cursor) {
    ADD_FAILURE() << Json(answer);
    return 0;
  }
  for (const Field& one : Fields(FirstField(cursor->AsDocument()).value.AsDocument()))
    ids->push_back(NumberAt(one.value.AsDocument(), "_id"));
  return NumberAt(answer, "cursor.id");
}

std::string GetMoreOf(int64_t cursor, int batch_size) {
  return StrCat("{'getMore': ", cursor, ", 'collection': 'c', 'batchSize': ", batch_size, "}");
}

TEST_F(GatewayTest, ReturnsTheSameDocumentsWithEveryBatchSize) {
  Start({.shards = 2});
  Do("{'shardCollection': 't.c', 'key': {'_id': 'hashed'}}");
  Fill(12);
  for (const char* search : {"'skip': 0", "'skip': 2, 'limit': 7", "'sort': {'n': 1}, 'skip': 1",
                             "'filter': {'_id': 3}", "'filter': {'_id': {'$in': [1, 5, 9]}}"}) {
    std::vector<int64_t> whole;
    ASSERT_EQ(TakeBatch(client_->Call(StrCat("{'find': 'c', ", search, "}")), &whole), 0);
    for (size_t size = 0; size <= 13; ++size) {
      std::vector<int64_t> ids;
      int64_t cursor = TakeBatch(client_->Call(StrCat("{'find': 'c', ", search, ", 'batchSize': ", size, "}")), &ids);
      EXPECT_EQ(ids.size(), std::min(size, whole.size()));
      EXPECT_EQ(cursor == 0, size >= whole.size());
      while (cursor != 0) cursor = TakeBatch(client_->Call(GetMoreOf(cursor, 2)), &ids);
      EXPECT_EQ(ids, whole) << search << " " << size;
    }
  }
  EXPECT_EQ(Status("metrics.cursor.open.total"), 0);
}

TEST_F(GatewayTest, ContinuesCursorsOnOtherConnectionsWhileTheirChunkMoves) {
  Start({.shards = 2});
  Fill(600, 10'000);  // more than the proxy reads ahead
  std::vector<int64_t> all(600);
  std::iota(all.begin(), all.end(), 0);
  for (const char* search :
       {"{'find': 'c'}", "{'find': 'c', 'sort': {'_id': 1}}", "{'aggregate': 'c', 'pipeline': []}"}) {
    std::vector<int64_t> ids;
    int64_t cursor = TakeBatch(client_->Call(search), &ids);
    for (int moves = 0; cursor != 0; ++moves) {
      Do(StrCat("{'moveCollection': 't.c', 'toShard': 's", moves % 2 + 1, "'}"));
      cursor = TakeBatch(WireClient(Address()).Call(GetMoreOf(cursor, 170)), &ids);
    }
    EXPECT_EQ(ids, all) << search;
  }
}

TEST_F(GatewayTest, ReturnsDocumentsOfTheGreatestSizeOneByOne) {
  Start();
  Fill(2, (size_t{16} << 20) - Bson("{'_id': 0, 'n': 0, 'pad': ''}").size());
  std::vector<int64_t> ids;
  const int64_t cursor = TakeBatch(client_->Call("{'find': 'c'}"), &ids);
  EXPECT_EQ(ids.size(), 1);
  EXPECT_EQ(TakeBatch(client_->Call(GetMoreOf(cursor, 0)), &ids), 0);
  EXPECT_EQ(ids.size(), 2);
}

TEST_F(GatewayTest, EndsACursorWithAnErrorWhenItsCollectionIsDropped) {
  Start();
  Fill(300);
  const int64_t cursor = NumberAt(client_->Call("{'find': 'c'}"), "cursor.id");
  const int64_t other = NumberAt(client_->Call("{'find': 'c'}"), "cursor.id");
  Do("{'drop': 'c'}");
  EXPECT_THAT(Run(GetMoreOf(cursor, 0)), HasSubstr("'code': 175"));
  EXPECT_THAT(Run(GetMoreOf(cursor, 0)), HasSubstr("'code': 43"));
  Fill(300);
  EXPECT_THAT(Run(GetMoreOf(other, 0)), HasSubstr("'code': 175"));
}

TEST_F(GatewayTest, LimitsTheMemoryOfAllSortsTogether) {
  Start({.shards = 1, .flags = {{local_cluster::Role::kProxy, {"--max-pipeline-bytes=12MiB"}}}});
  Fill(800, 10'000);
  const std::string sort =
      "{'aggregate': 'c', 'pipeline': [{'$sort': {'n': 1}}, {'$unset': 'n'}], 'cursor': {'batchSize': 1}}";
  const int64_t cursor = NumberAt(client_->Call(sort), "cursor.id");
  ASSERT_GT(cursor, 0);
  EXPECT_THAT(Run(sort), AllOf(HasSubstr("'code': 146"), HasSubstr("max-pipeline-bytes")));
  EXPECT_THAT(Run(StrCat("{'killCursors': 'c', 'cursors': [", cursor, "]}")),
              HasSubstr(StrCat("'cursorsKilled': [", cursor)));
  EXPECT_TRUE(testing::Await([&] { return NumberAt(client_->Call(sort), "cursor.id") > 0; }));
}

}  // namespace

}  // namespace terrane::mongo
