// A cluster with a collection that gets other shard keys.
#pragma once

#include <string>
#include <vector>

#include "changes/stream_fixture.h"

namespace terrane::testing {

inline constexpr char kItems[] = "test.items";
inline constexpr char kByGroup[] = R"({"g": "hashed"})";

// {_id, g, n}
inline std::string Item(int32_t id, int32_t group, int32_t n = 0) {
  return document::Builder().Append("_id", id).Append("g", group).Append("n", n).Finish();
}

// As JSON; the last one is the error, if there is one.
inline std::vector<std::string> ReadToEnd(client::Cursor* cursor) {
  std::vector<std::string> documents;
  while (true) {
    const auto next = cursor->Next();
    if (!next.ok()) documents.push_back(next.status().ToString());
    if (!next.ok() || !*next) return documents;
    documents.push_back(document::ToRelaxedJson(**next));
  }
}

class ReshardTest : public ChangeStreamTest {
 protected:
  client::Client& client() { return cluster_->client(); }

  // The ids are 0 to count - 1, and the groups are their rests by 100.
  void Fill(int count, const std::vector<std::string>& options = {"--unsharded"}, size_t padding = 0) {
    std::vector<std::string> create = {"collection", "create", kItems};
    create.insert(create.end(), options.begin(), options.end());
    Run(create);
    const std::string text(padding, 'x');
    for (int id = 0; id < count;) {
      std::vector<std::string> batch;
      for (; id < count && batch.size() < 1000; ++id) {
        batch.push_back(
            padding == 0 ? Item(id, id % 100)
                         : document::Builder().Append("_id", id).Append("g", id % 100).Append("text", text).Finish());
      }
      ASSERT_EQ(client().Insert(kItems, batch).value().inserted, static_cast<int64_t>(batch.size()));
    }
  }

  std::vector<std::string> All() { return ReadToEnd(client().Find(kItems, {.sort = Bson(R"({"_id": 1})")}).get()); }

  std::string Reshard(std::vector<std::string> options) {
    options.insert(options.begin(), {"collection", "reshard", kItems});
    return Run(options);
  }
  v1::Resharding Record() {
    v1::ShowReshardingRequest request;
    request.set_name(kItems);
    v1::ReshardingStatus status;
    EXPECT_EQ(client().Administer(request, &status, {.deadline = std::chrono::seconds(20)}), absl::OkStatus());
    return status.resharding();
  }
  bool Reaches(v1::Resharding::Stage stage) {
    return Await([&] { return Record().stage() == stage; }, std::chrono::seconds(60));
  }
  bool HasCopiedMoreThan(int64_t documents) {
    return Await([&] { return Record().progress().documents() > documents; }, std::chrono::seconds(60));
  }
  // Returns when all documents are copied. The switch waits for Release.
  void BeginAndHold(const std::string& key = kByGroup) {
    Set("test.pause_at", "catching_up");
    Reshard({"--shard-key", key, "--background"});
    ASSERT_TRUE(Reaches(v1::Resharding::CATCHING_UP));
  }
  // Returns when reads are refused. The commit waits for Release.
  void HoldInSwitch() {
    Set("test.pause_at", "fencing.commit");
    ASSERT_TRUE(Reaches(v1::Resharding::SWITCHING));
    ASSERT_TRUE(Await([&] { return !client().Count(kItems, "", {.deadline = std::chrono::milliseconds(100)}).ok(); }));
  }
  void Release() { Run({"settings", "reset", "test.pause_at"}); }
  void ReleaseAndAwaitSwitch() {
    Release();
    ASSERT_TRUE(Reaches(v1::Resharding::KEEPING_OLD));
  }
  // The shards have nothing of the old collection, or of a cancelled copy.
  void ExpectNothingLeft() {
    EXPECT_TRUE(Eventually([&] { return client().Status().value().chunks() == std::ssize(Chunks(kItems)); }));
    Run({"check"});
  }
};

}  // namespace terrane::testing
