// Clients that know what their documents must be, while the collection gets one key after the other and leaders die.
#include <atomic>
#include <future>
#include <map>

#include "common/base/random.h"
#include "resharding/reshard_fixture.h"

namespace terrane::testing {
namespace {

constexpr int kClients = 4;
constexpr int kItemsOfClient = 300;
constexpr int kFirstOwnId = 1'000'000;

// Writes and reads documents of its own, and compares each answer with its model.
class ModelClient {
 public:
  ModelClient(client::Client* client, int number)
      : client_(*client), first_(kFirstOwnId + number * kItemsOfClient), random_(static_cast<uint64_t>(number)) {}

  absl::Status Run(const std::atomic<bool>& stop, std::atomic<int64_t>* steps) {
    for (; !stop; ++*steps) TERRANE_RETURN_IF_ERROR(Step());
    return ReadAll();
  }

 private:
  static absl::Status Expect(std::string_view what, int64_t got, int64_t wanted) {
    return got == wanted ? absl::OkStatus() : Internal(what, ": ", got, " instead of ", wanted);
  }
  static std::string Json(const std::string& json) {
    return document::DocumentFromJson(json, document::JsonMode::kQuery).value();
  }
  std::string Mine() const {
    return Json(StrCat(R"({"_id": {"$gte": )", first_, R"(, "$lt": )", first_ + kItemsOfClient, "}}"));
  }

  absl::Status Step() {
    const int32_t id = first_ + static_cast<int32_t>(random_.Below(kItemsOfClient));
    const std::string named =
        Json(random_.OneIn(2) ? StrCat(R"({"_id": )", id, "}") : StrCat(R"({"_id": )", id, R"(, "g": )", id % 50, "}"));
    const bool exists = model_.contains(id);
    switch (random_.Below(8)) {
      case 0: {
        TERRANE_ASSIGN_OR_RETURN(const int64_t deleted, client_.Delete(kItems, named));
        return Expect("deleted", deleted, static_cast<int64_t>(model_.erase(id)));
      }
      case 1:
        return ReplaceSome(id);
      case 2: {
        TERRANE_ASSIGN_OR_RETURN(const client::UpdateResult all, client_.UpdateMany(kItems, Mine(), more_));
        for (auto& [own, n] : model_) ++n;
        return Expect("modified by many", all.modified, std::ssize(model_));
      }
      case 3:
        return ReadAll();
      case 4: {
        if (!exists) return absl::OkStatus();
        std::vector<v1::ApplyOperation> batch(1);
        batch[0].set_collection(kItems);
        batch[0].mutable_operation()->mutable_update()->set_filter(Item(id, id % 50, model_[id]++));
        batch[0].mutable_operation()->mutable_update()->set_update(more_);
        TERRANE_ASSIGN_OR_RETURN(const v1::ApplyResponse applied, client_.Apply(batch));
        return Expect("modified by a batch", applied.modified(), 1);
      }
      default: {
        TERRANE_ASSIGN_OR_RETURN(const client::FindAndModifyResult old,
                                 client_.FindAndModify(kItems, named, {.document = more_}));
        if (!exists) return Expect("matched", old.matched, 0);
        return old.document == Item(id, id % 50, model_[id]++) ? absl::OkStatus()
                                                               : Internal("document ", id, " differs");
      }
    }
  }

  // In order: a delete that ran again would remove the new document.
  absl::Status ReplaceSome(int32_t from) {
    std::vector<v1::BulkOperation> operations;
    int64_t existing = 0;
    for (int32_t id = from; id < std::min(from + 5, first_ + kItemsOfClient); ++id) {
      operations.emplace_back().mutable_remove()->set_filter(
          Json(StrCat(R"({"_id": )", id, R"(, "g": )", id % 50, "}")));
      operations.emplace_back().set_insert(Item(id, id % 50));
      existing += model_.insert_or_assign(id, 0).second ? 0 : 1;
    }
    TERRANE_ASSIGN_OR_RETURN(const client::BulkWriteResult result, client_.BulkWrite(kItems, operations));
    TERRANE_RETURN_IF_ERROR(Expect("errors of a bulk", result.errors, 0));
    return Expect("deleted by a bulk", result.deleted, existing);
  }

  absl::Status ReadAll() {
    std::vector<std::string> wanted;
    wanted.reserve(model_.size());
    for (const auto& [id, n] : model_) wanted.push_back(document::ToRelaxedJson(Item(id, id % 50, n)));
    const std::vector<std::string> got =
        ReadToEnd(client_.Find(kItems, {.filter = Mine(), .sort = Json(R"({"_id": 1})")}).get());
    return got == wanted ? absl::OkStatus()
                         : Internal("found ", got.size(), " documents for ", wanted.size(), ", at last ",
                                    got.empty() ? "" : got.back());
  }

  client::Client& client_;
  const int32_t first_;
  const std::string more_ = Json(R"({"$inc": {"n": 1}})");
  Random random_;
  std::map<int32_t, int32_t> model_;
};

class ReshardTrafficTest : public ReshardTest {
 protected:
  void TearDown() override { stop_ = true; }

  void StartClients() {
    patient_ = cluster_->NewClient({.deadline = std::chrono::seconds(60)});
    for (int number = 0; number < kClients; ++number) {
      clients_.push_back(std::async(std::launch::async, [this, number] {
        absl::Status status = ModelClient(patient_.get(), number).Run(stop_, &steps_);
        stop_ = true;
        return status;
      }));
    }
    AwaitSteps();
  }
  void AwaitSteps() {
    const int64_t wanted = steps_ + 100;
    EXPECT_TRUE(Await([&] { return stop_ || steps_ >= wanted; }, std::chrono::seconds(60)));
  }
  void ExpectClientsAgree() {
    AwaitSteps();
    stop_ = true;
    for (auto& one : clients_) EXPECT_EQ(one.get(), absl::OkStatus());
    std::cout << steps_ << " steps of clients\n";
    Run({"check"});
  }
  void KillLeaderOf(const std::string& shard) {
    std::string name;
    ASSERT_TRUE(Await([&] {
      const v1::ListShardsResponse list = client().ListShards().value();
      const std::string leader = std::ranges::find(list.shards(), shard, &v1::Shard::name)->leader_endpoint();
      for (const char* replica : {"-a", "-b", "-c"}) {
        if (cluster_->Endpoint(shard + replica) == leader) name = shard + replica;
      }
      return !name.empty();
    }));
    ASSERT_TRUE(cluster_->processes().Kill(name).ok());
    ASSERT_TRUE(Await([&] { return cluster_->processes().StartProcess(name).ok(); }));
  }

  std::unique_ptr<client::Client> patient_;
  std::atomic<bool> stop_ = false;
  std::atomic<int64_t> steps_ = 0;
  std::vector<std::future<absl::Status>> clients_;
};

const char* const kKeysInTurn[] = {kByGroup, R"({"g": 1, "_id": 1})", R"({"_id": "hashed"})"};

TEST_F(ReshardTrafficTest, KeepsEveryWriteThroughManyKeys) {
  StartWith({.shards = 3, .proxies = 2});
  Fill(2000);
  StartClients();
  const int turns = std::getenv("TERRANE_LONG") != nullptr ? 90 : 9;
  for (int turn = 0; turn < turns && !stop_; ++turn) {
    Reshard({"--shard-key", kKeysInTurn[turn % 3], "--chunks", "5"});
    AwaitSteps();
  }
  ExpectClientsAgree();
}

TEST_F(ReshardTrafficTest, KeepsEveryWriteWhenLeadersDieInEachStage) {
  Begin(2, /*replicas=*/3);
  Fill(6000, {"--chunks", "2"}, /*padding=*/1000);
  Run({"index", "create", kItems, R"({"n": 1})"});
  StartClients();
  Set("migration.mb_per_s_in_cluster", "1");
  Set("test.pause_at", "catching_up");
  Reshard({"--shard-key", kByGroup, "--background"});
  ASSERT_TRUE(Reaches(v1::Resharding::COPYING));
  KillLeaderOf("s1");
  KillMetadataLeader();
  Run({"settings", "reset", "migration.mb_per_s_in_cluster"});
  ASSERT_TRUE(Reaches(v1::Resharding::CATCHING_UP));
  KillLeaderOf("s2");
  AwaitSteps();
  HoldInSwitch();
  const uint32_t attempt = Record().attempt();
  KillMetadataLeader();
  ASSERT_TRUE(Await([&] { return Record().attempt() > attempt; }));
  HoldInSwitch();
  KillLeaderOf("s1");
  ReleaseAndAwaitSwitch();
  ExpectClientsAgree();
}

}  // namespace
}  // namespace terrane::testing
