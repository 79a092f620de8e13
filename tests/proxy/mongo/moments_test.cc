// Each batch shows one moment, and the next one a later moment (docs/internals/moments.md).
#include <atomic>
#include <numeric>
#include <set>
#include <thread>

#include "transaction_fixture.h"

namespace terrane::mongo {
namespace {

class MomentsTest : public DriverTransactionsTest {
 protected:
  void StartWithHashedIds(int shards) {
    ASSERT_NO_FATAL_FAILURE(Start({.shards = shards}));
    Do("{'shardCollection': 't.c', 'key': {'_id': 'hashed'}, '$db': 'admin'}");
  }
  static std::vector<int64_t> Numbers(const std::string& answer, std::string_view field) {
    auto batch = document::FindField(answer, "cursor.firstBatch");
    if (!batch) batch = document::FindField(answer, "cursor.nextBatch");
    EXPECT_TRUE(batch) << Json(answer);
    std::vector<int64_t> numbers;
    if (!batch) return numbers;
    for (const Field& one : Fields(batch->AsDocument())) numbers.push_back(NumberAt(one.value.AsDocument(), field));
    return numbers;
  }
  std::string GetMore(const std::string& answer, int size) {
    return client_->Call(StrCat("{'getMore': {'$numberLong': '", NumberAt(answer, "cursor.id"),
                                "'}, 'collection': 'c', 'batchSize': ", size, "}"));
  }
  void SetAll(int64_t version) {
    Do(StrCat("{'update': 'c', 'updates': [{'q': {}, 'u': {'$set': {'version': ", version, "}}, 'multi': true}]}"));
  }
  int64_t Examined() { return Status("metrics.queryExecutor.scannedObjects"); }

  // Runs `read` until `write` has run so often, through a connection of its own.
  void ReadBeside(int writes, const std::function<void(WireClient*, int)>& write, const std::function<void()>& read) {
    std::atomic<bool> is_over = false;
    std::thread writer([&] {
      WireClient client(Address());
      for (int i = 0; i < writes; ++i) write(&client, i);
      is_over = true;
    });
    while (!is_over && !HasFailure()) read();
    writer.join();
  }
};

TEST_F(MomentsTest, EachBatchHasTheWritesBeforeItsRequest) {
  StartWithHashedIds(2);
  Do("{'createIndexes': 'c', 'indexes': [{'key': {'n': 1}, 'name': 'n_1'}]}");
  Fill(3000, 1000);
  int version = 0;
  for (const char* order : {"", ", 'sort': {'n': 1}", ", 'hint': 'n_1'"}) {
    // With the second size, the proxy reads each batch before it is asked for.
    for (const int size : {700, 1100}) {
      SCOPED_TRACE(StrCat(order, " ", size));
      std::string answer = client_->Call(StrCat("{'find': 'c', 'batchSize': 2", order, "}"));
      std::vector<int64_t> ids = Numbers(answer, "_id");
      for (bool writes = size<1000; NumberAt(answer, "cursor.id")> 0; writes = true) {
        if (writes) SetAll(++version);
        answer = GetMore(answer, size);
        EXPECT_THAT(Numbers(answer, "version"), ::testing::Each(version));
        std::ranges::copy(Numbers(answer, "_id"), std::back_inserter(ids));
      }
      EXPECT_EQ(std::set(ids.begin(), ids.end()).size(), 3000U);
      EXPECT_EQ(ids.size(), 3000U);
    }
  }
}

TEST_F(MomentsTest, ReadsNothingTwiceBesideWritesThatDoNotMatch) {
  StartWithHashedIds(2);
  Do("{'createIndexes': 'c', 'indexes': [{'key': {'n': 1}, 'name': 'n_1'}]}");
  Fill(1000, 1000);
  const int64_t before = Examined();
  std::string answer = client_->Call("{'find': 'c', 'filter': {'n': {'$lte': 0}}, 'sort': {'n': 1}}");
  size_t found = Numbers(answer, "_id").size();
  while (NumberAt(answer, "cursor.id") > 0) {
    Do(Inserting("{'n': 5}"));
    answer = GetMore(answer, 100);
    found += Numbers(answer, "_id").size();
  }
  EXPECT_EQ(found, 1000U);
  EXPECT_THAT(Examined() - before, ::testing::AllOf(::testing::Ge(1000), ::testing::Lt(1100)));
}

TEST_F(MomentsTest, ACursorFindsWhatWasInsertedOnAShardThatHadNoMore) {
  StartWithHashedIds(2);
  Do("{'createIndexes': 'c', 'indexes': [{'key': {'n': 1}, 'name': 'n_1'}]}");
  Fill(400, 100);
  const std::string answer = client_->Call("{'find': 'c', 'sort': {'n': 1}, 'batchSize': 1}");
  for (int n = 1; n <= 10; ++n) Do(Inserting(StrCat("{'n': ", n, "}")));
  EXPECT_EQ(Numbers(GetMore(answer, 1000), "n").size(), 409U);
}

TEST_F(MomentsTest, ARenameEndsEachCursor) {
  Start();
  Do("{'createIndexes': 'c', 'indexes': [{'key': {'n': 1}, 'name': 'n_1'}]}");
  Fill(10);
  const std::string plain = client_->Call("{'find': 'c', 'batchSize': 1}");
  const std::string sorted = client_->Call("{'find': 'c', 'sort': {'n': 1}, 'batchSize': 1}");
  Do("{'renameCollection': 't.c', 'to': 't.d', '$db': 'admin'}");
  for (const std::string& answer : {plain, sorted}) EXPECT_EQ(NumberAt(GetMore(answer, 1), "code"), 175);
}

TEST_F(MomentsTest, SumsAndCountsAreExactDuringTransfers) {
  StartWithHashedIds(3);
  Fill(20);
  const auto transfer = [](WireClient* client, int round) {
    WireTransaction transaction(client);
    for (const int change : {-7, 7}) {
      EXPECT_EQ(transaction.Try(StrCat("{'update': 'c', 'updates': [{'q': {'_id': ", (round + change + 7) % 20,
                                       "}, 'u': {'$inc': {'n': ", change, "}}}]}")),
                "ok");
    }
    EXPECT_EQ(transaction.Try(Inserting(StrCat("{'_id': ", 20 + round, ", 'n': 0}"))), "ok");
    if (round > 0) {
      EXPECT_EQ(transaction.Try(StrCat("{'delete': 'c', 'deletes': [{'q': {'_id': ", 19 + round, "}, 'limit': 1}]}")),
                "ok");
    }
    EXPECT_EQ(transaction.Commit(), "ok");
  };
  transfer(&*client_, 0);
  const auto read = [this] {
    for (const char* command :
         {"{'find': 'c'}", "{'find': 'c', 'sort': {'n': 1}}", "{'aggregate': 'c', 'pipeline': [], 'cursor': {}}",
          "{'aggregate': 'c', 'pipeline': [{'$group': {'_id': 0, 'n': {'$sum': '$n'}}}], 'cursor': {}}",
          ("{'aggregate': 'c', 'pipeline': [{'$match': {'_id': {'$lt': 5}}}, "
           "{'$unionWith': {'coll': 'c', 'pipeline': [{'$match': {'_id': {'$gte': 5}}}]}}], 'cursor': {}}")}) {
      const std::vector<int64_t> numbers = Numbers(client_->Call(command), "n");
      EXPECT_EQ(std::accumulate(numbers.begin(), numbers.end(), int64_t{0}), -190) << command;
    }
    EXPECT_EQ(Stored(), 21);
  };
  ReadBeside(
      200, [&](WireClient* client, int round) { transfer(client, round + 1); }, read);
}

TEST_F(MomentsTest, ALargeCommitAppearsAtOnce) {
  Start();
  Fill(12'000);
  SetAll(0);
  const auto commit = [](WireClient* client, int round) {
    WireTransaction transaction(client);
    EXPECT_EQ(transaction.Try(StrCat("{'update': 'c', 'updates': [{'q': {}, 'u': {'$set': {'version': ", round + 1,
                                     "}}, 'multi': true}]}")),
              "ok");
    EXPECT_EQ(transaction.Commit(), "ok");
  };
  ReadBeside(3, commit, [this] {
    const std::string ends = client_->Call("{'find': 'c', 'filter': {'_id': {'$in': [0, 11999]}}}");
    const std::vector<int64_t> versions = Numbers(ends, "version");
    EXPECT_THAT(versions, ::testing::ElementsAre(versions.at(0), versions.at(0)));
  });
}

}  // namespace
}  // namespace terrane::mongo
