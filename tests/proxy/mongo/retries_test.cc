// A driver repeats a write whose collection has meanwhile lost its name, or has got another shard key.
#include <string>
#include <vector>

#include "gateway_fixture.h"

namespace terrane::mongo {
namespace {

// Each one would give another answer, or leave other documents, if it ran again.
constexpr std::string_view kRetriedWrites[] = {
    "'insert': 'c', 'documents': [{'_id': 100, 'n': 100}, {'_id': 101, 'n': 101}]",
    "'delete': 'c', 'deletes': [{'q': {'_id': 100}, 'limit': 1}]",
    "'delete': 'c', 'deletes': [{'q': {'pad': ''}, 'limit': 1}]",
    "'findAndModify': 'c', 'query': {'pad': ''}, 'sort': {'_id': -1}, 'remove': true",
    "'findAndModify': 'c', 'query': {'_id': 200}, 'update': {'$inc': {'seen': 1}}, 'upsert': true, 'new': true",
    // The first statement finds nothing, and must not find what the second one inserts.
    ("'update': 'c', 'updates': [{'q': {'new': true}, 'u': {'$inc': {'seen': 1}}}, "
     "{'q': {'_id': 300}, 'u': {'$set': {'new': true}}, 'upsert': true}, {'q': {'_id': 5}, 'u': {'$inc': {'seen': "
     "1}}}]"),
    ("'update': 'c', 'ordered': false, 'updates': [{'q': {'_id': 6}, 'u': {'$inc': {'seen': 1}}}, "
     "{'q': {'never': 1}, 'u': {'$inc': {'seen': 1}}}, {'q': {'n': -7}, 'u': {'$inc': {'seen': 1}}}]")};

class DriverRetriesTest : public GatewayTest {
 protected:
  void SetUp() override { Start({.shards = 2, .proxies = 2}); }

  static std::string InSession(std::string_view write, int session, int number = 1) {
    return StrCat("{", write, ", 'lsid': {'id': {'$uuid': '00112233-4455-4677-8899-aabbccdd", 1000 + session,
                  "'}}, 'txnNumber': ", number, "}");
  }
  // The times at the end of a reply advance with every command.
  static std::string WithoutTimes(const std::string& reply) { return reply.substr(0, reply.find("'$clusterTime'")); }

  void Write() {
    Fill(20);
    for (const std::string_view write : kRetriedWrites) {
      commands_.push_back(InSession(write, static_cast<int>(commands_.size())));
      answers_.push_back(WithoutTimes(Run(commands_.back())));
      EXPECT_THAT(answers_.back(), HasSubstr("'ok': 1"));
    }
  }
  std::string Everything() {
    return WithoutTimes(Run("{'listCollections': 1, 'nameOnly': true}")) +
           WithoutTimes(Run("{'find': 'c', 'sort': {'_id': 1}}")) +
           WithoutTimes(Run("{'find': 'old', 'sort': {'_id': 1}}"));
  }
  // The first request of a proxy asks the shards in any case, and the later ones because of their sessions.
  void ExpectFirstAnswers() {
    const std::string before = Everything();
    for (const char* const proxy : {"p2", "p1"}) {
      WireClient client(Address(proxy));
      for (size_t i = 0; i < commands_.size(); ++i)
        EXPECT_EQ(WithoutTimes(client.Run(commands_[i])), answers_[i]) << commands_[i];
    }
    EXPECT_EQ(Everything(), before);
  }
  void Terrane(const std::vector<std::string>& words) {
    const testing::CliResult result = cluster_->Terrane(words);
    EXPECT_EQ(result.exit, 0) << result.out << result.err;
  }

  std::vector<std::string> commands_;
  std::vector<std::string> answers_;
};

TEST_F(DriverRetriesTest, OutlastARenameAndWhatFollowsIt) {
  Write();
  Do("{'renameCollection': 't.c', 'to': 't.old'}");
  ExpectFirstAnswers();
  Fill(20);
  ExpectFirstAnswers();
  for (const char* const shard : {"s1", "s2"}) {
    Run(StrCat("{'moveCollection': 't.old', 'toShard': '", shard, "'}"));
    ExpectFirstAnswers();
  }
  Do("{'drop': 'old'}");
  ExpectFirstAnswers();
  // The next write of a session is a new one.
  EXPECT_THAT(Run(InSession(kRetriedWrites[2], 2, /*number=*/2)), HasSubstr("{'n': 1"));
  EXPECT_THAT(Run("{'count': 'c'}"), HasSubstr("{'n': 19"));
}

TEST_F(DriverRetriesTest, OutlastTheDropOfAShardedCollectionAndARestart) {
  Do("{'shardCollection': 't.c', 'key': {'n': 'hashed'}}");
  Write();
  Do("{'dropDatabase': 1}");
  ExpectFirstAnswers();
  Fill(20);
  for (const char* const process : {"s1-a", "s2-a", "m1", "p2"}) Terrane({"cluster", "restart", process});
  ExpectFirstAnswers();
  Terrane({"check"});
}

TEST_F(DriverRetriesTest, OutlastAPipelineThatReplacesTheCollection) {
  Write();
  Do("{'aggregate': 'c', 'pipeline': [{'$set': {'copied': true}}, {'$out': 'c'}], 'cursor': {}}");
  ExpectFirstAnswers();
}

TEST_F(DriverRetriesTest, OutlastAShardingAndTheEndOfTheOldDocuments) {
  Write();
  Do("{'shardCollection': 't.c', 'key': {'n': 1}}");
  ExpectFirstAnswers();
  Do("{'reshardCollection': 't.c', 'key': {'_id': 'hashed'}}");
  Terrane({"collection", "reshard", "t.c", "--finish"});
  ExpectFirstAnswers();
}

TEST_F(DriverRetriesTest, OutlastASpread) {
  Write();
  // In the same collection, a repeated bulk can find new matches, as in MongoDB.
  commands_[5] = commands_[6];
  answers_[5] = answers_[6];
  Terrane({"collection", "spread", "t.c"});
  Terrane({"chunk", "split", "t.c", "--at", R"({"_id": 10})"});
  for (const char* const shard : {"s1", "s2"}) {
    cluster_->Terrane({"chunk", "move", "t.c", "--key", R"({"_id": 10})", "--to", shard, "--wait"});
    ExpectFirstAnswers();
  }
}

}  // namespace
}  // namespace terrane::mongo
