// Unique, expiring and multikey indexes on real processes, while their chunk moves and leaders are killed: no value is
// there twice, nothing expires early, and the entries equal the documents.
//
// TERRANE_LONG=1: 20 moves.
#include <gtest/gtest.h>

#include <atomic>
#include <map>
#include <thread>

#include "document/builder.h"
#include "document/extended_json.h"
#include "replica_set.h"

namespace terrane::testing {
namespace {

using document::Builder;

class IndexTest : public ReplicaSetTest {
 protected:
  static std::string Json(const std::string& text) {
    return *document::DocumentFromJson(text, document::JsonMode::kQuery);
  }

  void CreateIndex(v1::Index index) {
    v1::CreateIndexRequest request;
    request.set_collection(kUsers);
    *request.mutable_index() = index;
    const auto created = cluster_->client().CreateIndex(request);
    ASSERT_TRUE(created.ok()) << created.status();
    std::string state;
    EXPECT_TRUE(Await(
        [&] {
          const auto list = cluster_->client().ListIndexes(kUsers);
          if (!list.ok()) return false;
          for (const v1::IndexInfo& info : list->indexes()) {
            if (info.index().id() != created->index().id()) continue;
            state = info.ShortDebugString();
            return info.index().state() == v1::Index::READY;
          }
          return false;
        },
        std::chrono::seconds(60)))
        << state;
  }

  // Inserts users; many try to take a mail address that another one has. Ends with `stop`.
  void InsertUsers(int writer, const std::atomic<bool>& stop) {
    const auto client = cluster_->NewClient({.deadline = std::chrono::seconds(30)});
    std::mt19937 random(static_cast<unsigned>(writer));
    for (int i = 0; !stop; ++i) {
      const auto tag = [&] { return static_cast<int32_t>(random() % 10); };
      const bool old = random() % 4 == 0;
      const int64_t seen = Clock::System()->Wall().count() - (old ? 7'200'000 : 0);
      const std::string user = Builder()
                                   .Append("_id", StrCat(writer, "-", i))
                                   .Append("mail", static_cast<int32_t>(random() % mails_))
                                   .Append("tags", document::ArrayBuilder().Add(tag()).Add(tag()))
                                   .Append("seen", document::Value::Date(seen))
                                   .Finish();
      const auto inserted = client->Insert(kUsers, {user});
      if (!inserted.ok()) {
        ADD_FAILURE() << inserted.status();
        return;
      }
      for (const v1::WriteError& error : inserted->errors) {
        EXPECT_EQ(error.detail().reason(), v1::ErrorDetail::DUPLICATE_KEY) << error.message();
        ++refused_;
      }
      if (inserted->errors.empty() && !old) ++fresh_;
    }
  }

  // Returns how many users there are.
  size_t ExpectUniqueMails() {
    std::map<int64_t, int> users;
    const auto cursor = cluster_->client().Find(kUsers, {});
    while (true) {
      const auto next = cursor->Next();
      EXPECT_TRUE(next.ok()) << next.status();
      if (!next.ok() || !*next) break;
      ++users[*document::FindDirect(**next, "mail")->ToInt64()];
    }
    for (const auto& [value, count] : users) EXPECT_EQ(count, 1) << value;
    return users.size();
  }

  static constexpr char kUsers[] = "test.users";
  unsigned mails_ = 5000;  // how many different addresses there are
  std::atomic<int64_t> refused_{0};
  std::atomic<int64_t> fresh_{0};  // inserted users that must not expire
};

TEST_F(IndexTest, IndexesStayRightWhileTheirChunkMovesAndLeadersDie) {
  Start({.shards = 2, .replicas = 3});
  v1::CreateUnshardedRequest create;
  create.set_name(kUsers);
  const auto created = cluster_->client().CreateUnsharded(create);
  ASSERT_TRUE(created.ok()) << created.status();
  std::string owner = created->chunks(0).shard();
  v1::Index mail;
  mail.set_key(Json(R"({"mail": 1})"));
  mail.set_unique(true);
  CreateIndex(mail);

  mails_ = 200'000;  // most users get one
  std::atomic<bool> stop{false};
  std::vector<std::thread> writers;
  writers.reserve(2);
  for (int i = 0; i < 2; ++i) writers.emplace_back([this, i, &stop] { InsertUsers(i, stop); });
  v1::Index tags;
  tags.set_key(Json(R"({"tags": 1, "mail": -1})"));
  CreateIndex(tags);
  v1::Index seen;
  seen.set_key(Json(R"({"seen": 1})"));
  seen.set_expire_after_seconds(3600);
  CreateIndex(seen);

  const int moves = Long() ? 20 : 3;
  for (int move = 0; move < moves; ++move) {
    const std::string target = owner == "s1" ? "s2" : "s1";
    v1::MoveChunkRequest request;
    request.set_collection(kUsers);
    request.set_target(target);
    const auto started = cluster_->client().MoveChunk(request);
    ASSERT_TRUE(started.ok()) << started.status();
    const std::string victim = StrCat(move % 2 == 0 ? target : owner, "-a");
    EXPECT_TRUE(cluster_->processes().Kill(victim).ok());
    v1::ShowMigrationResponse shown;
    EXPECT_TRUE(Await(
        [&] {
          const auto now = cluster_->client().ShowMigration(started->migration().id());
          if (now.ok()) shown = *now;
          return shown.migration().stage() == v1::Migration::DONE;
        },
        std::chrono::seconds(120)))
        << shown.ShortDebugString();
    EXPECT_TRUE(cluster_->processes().Restart(victim).ok());
    owner = target;
  }
  stop = true;
  for (std::thread& writer : writers) writer.join();

  // Users of two hours ago expire, the others stay.
  int64_t left = 0;
  EXPECT_TRUE(Await(
      [&] {
        left = cluster_->client().Count(kUsers).value_or(-1);
        return left == fresh_;
      },
      std::chrono::seconds(60)))
      << left << " users are left, and " << fresh_ << " must not expire";
  // By an index, and without one.
  for (int tag = 0; tag < 10; ++tag) {
    const auto indexed = cluster_->client().Count(kUsers, Builder().Append("tags", tag).Finish());
    const auto scanned = cluster_->client().Count(kUsers, Json(StrCat(R"({"tags": {"$not": {"$nin": [)", tag, "]}}}")));
    ASSERT_TRUE(indexed.ok() && scanned.ok());
    EXPECT_EQ(*indexed, *scanned) << tag;
  }
  const CliResult checked = cluster_->Terrane({"check"});
  EXPECT_EQ(checked.exit, 0) << checked.out << checked.err;
  ExpectUniqueMails();
}

TEST_F(IndexTest, AUniqueValueIsThereOnceWhateverHappens) {
  Start({.shards = 2, .replicas = 3});
  v1::CreateUnshardedRequest create;
  create.set_name(kUsers);
  const auto created = cluster_->client().CreateUnsharded(create);
  ASSERT_TRUE(created.ok()) << created.status();
  const std::string owner = created->chunks(0).shard();
  v1::Index mail;
  mail.set_key(Json(R"({"mail": 1})"));
  mail.set_unique(true);
  CreateIndex(mail);
  std::atomic<bool> stop{false};
  std::vector<std::thread> writers;
  writers.reserve(3);
  for (int i = 0; i < 3; ++i) writers.emplace_back([this, i, &stop] { InsertUsers(i, stop); });
  const CliResult moved = cluster_->Terrane(
      {"chunk", "move", kUsers, "--key", R"({"_id": 1})", "--to", owner == "s1" ? "s2" : "s1", "--wait", "60s"});
  EXPECT_EQ(moved.exit, 0) << moved.out << moved.err;
  EXPECT_TRUE(cluster_->processes().Kill(owner == "s1" ? "s2-a" : "s1-a").ok());
  EXPECT_TRUE(Await([&] { return refused_ > 200; }, std::chrono::seconds(60)));
  stop = true;
  for (std::thread& writer : writers) writer.join();
  EXPECT_GT(ExpectUniqueMails(), 100u);
}

TEST_F(IndexTest, ASortedSearchContinuesWhileChunksMoveAndAProxyIsLost) {
  Start({.shards = 2, .replicas = 1, .proxies = 2});
  v1::CreateCollectionRequest create;
  create.set_name(kUsers);
  create.set_chunks(4);
  const auto created = cluster_->client().CreateCollection(create);
  ASSERT_TRUE(created.ok()) << created.status();
  constexpr int kDocuments = 20'000;
  const std::string text(300, 'x');
  for (int i = 0; i < kDocuments; i += 1000) {
    std::vector<std::string> users;
    for (int j = i; j < i + 1000; ++j) {
      users.push_back(Builder().Append("_id", j).Append("points", j * 7919 % 1000).Append("text", text).Finish());
    }
    ASSERT_TRUE(cluster_->client().Insert(kUsers, users).ok());
  }
  v1::Index points;
  points.set_key(Json(R"({"points": 1})"));
  CreateIndex(points);

  const auto client = cluster_->NewClient({.deadline = std::chrono::seconds(30)});
  const auto cursor = client->Find(kUsers, {.sort = Json(R"({"points": -1})")});
  std::vector<bool> seen(kDocuments);
  int64_t last = 1000;
  for (int i = 0; i < kDocuments; ++i) {
    if (i == 1000) {
      for (const v1::Chunk& chunk : created->chunks()) {
        v1::MoveChunkRequest move;
        move.set_collection(kUsers);
        move.set_key(chunk.range().min());
        move.set_target(chunk.shard() == "s1" ? "s2" : "s1");
        const auto started = cluster_->client().MoveChunk(move);
        ASSERT_TRUE(started.ok()) << started.status();
        EXPECT_TRUE(Await([&] {
          const auto now = cluster_->client().ShowMigration(started->migration().id());
          return now.ok() && now->migration().stage() == v1::Migration::DONE;
        }));
      }
      EXPECT_TRUE(cluster_->processes().Kill("p1").ok());
    }
    const auto next = cursor->Next();
    ASSERT_TRUE(next.ok()) << next.status() << " after " << i;
    ASSERT_TRUE(next->has_value()) << "after " << i;
    const int64_t value = *document::FindDirect(**next, "points")->ToInt64();
    ASSERT_LE(value, last);
    last = value;
    const auto id = static_cast<size_t>(*document::FindDirect(**next, "_id")->ToInt64());
    ASSERT_FALSE(seen[id]) << id;
    seen[id] = true;
  }
  const auto end = cursor->Next();
  EXPECT_TRUE(end.ok() && !end->has_value());
}

}  // namespace
}  // namespace terrane::testing
