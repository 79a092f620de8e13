// A stream has every acknowledged write once, or says that it cannot have them.
#include <atomic>
#include <future>
#include <map>

#include "changes/stream_fixture.h"
#include "common/base/random.h"

namespace terrane::testing {
namespace {

// For each _id, its changes in order: "insert 1", "update 2", "delete 0".
using Histories = std::map<int32_t, std::vector<std::string>>;

constexpr char kWatched[] = "test.watched";
constexpr int kWriters = 3;
constexpr int kDocumentsOfWriter = 40;

// Writes documents of its own until `stop`. Each write sets `n` to a new number.
absl::StatusOr<Histories> WriteUntil(client::Client* client, int writer, const std::atomic<bool>* stop) {
  Histories written;
  Random random(static_cast<uint64_t>(writer));
  for (int32_t n = 1; !*stop; ++n) {
    const auto id = static_cast<int32_t>(random.Below(kDocumentsOfWriter)) * kWriters + writer;
    std::vector<std::string>& history = written[id];
    const std::string filter = document::Builder().Append("_id", id).Finish();
    const std::string whole = document::Builder().Append("_id", id).Append("n", n).Finish();
    if (history.empty() || history.back() == "delete 0") {
      TERRANE_RETURN_IF_ERROR(client->Insert(kWatched, {whole}).status());
      history.push_back(StrCat("insert ", n));
    } else if (random.OneIn(5)) {
      TERRANE_RETURN_IF_ERROR(client->Delete(kWatched, filter).status());
      history.emplace_back("delete 0");
    } else if (random.OneIn(4)) {
      TERRANE_RETURN_IF_ERROR(client->Replace(kWatched, filter, whole).status());
      history.push_back(StrCat("replace ", n));
    } else {
      const std::string update = document::Builder().Append("$set", document::Builder().Append("n", n)).Finish();
      TERRANE_RETURN_IF_ERROR(client->Update(kWatched, filter, update).status());
      history.push_back(StrCat("update ", n));
    }
  }
  return written;
}

// Reads a stream at one proxy after the other. Resume() makes it drop the rest of its page.
class Follower {
 public:
  Follower(const MiniCluster& cluster, const std::vector<std::string>& proxies, v1::ReadChangesRequest request)
      : request_(std::move(request)) {
    for (const std::string& proxy : proxies)
      clients_.push_back(cluster.NewClient({.proxies = {proxy}, .deadline = std::chrono::seconds(60)}));
    request_.set_max_wait_ms(100);
    result_ = std::async(std::launch::async, [this] { return Follow(); });
  }
  ~Follower() { end_ = 0; }
  Follower(const Follower&) = delete;
  Follower& operator=(const Follower&) = delete;

  // Returns when the stream has resumed from an event in the middle of a page, or from the last one.
  bool Resume() {
    const int wanted = ++resumes_wanted_;
    return Await([&] { return resumes_ >= wanted; }, std::chrono::seconds(60));
  }
  int resumes() const { return resumes_; }
  absl::StatusOr<Histories> EndAt(uint64_t time) {
    end_ = time;
    return result_.get();
  }

 private:
  absl::StatusOr<Histories> Follow() {
    Histories seen;
    Random random(1);
    for (uint64_t complete = 0; complete < end_;) {
      v1::ReadChangesResponse page;
      TERRANE_RETURN_IF_ERROR(clients_[static_cast<size_t>(resumes_) % clients_.size()]->Administer(request_, &page));
      const bool resumes = resumes_ < resumes_wanted_ && !page.events().empty();
      const int taken = resumes ? static_cast<int>(random.Between(1, page.events_size())) : page.events_size();
      for (int i = 0; i < taken; ++i) {
        const v1::ChangeEvent& event = page.events(i);
        if (event.resume_token() <= request_.resume_token()) return Internal("the tokens do not grow");
        request_.set_resume_token(event.resume_token());
        Note(event.document(), &seen);
      }
      if (resumes) {
        ++resumes_;
      } else {
        request_.set_resume_token(page.resume_token());
        complete = page.complete_time();
      }
    }
    return seen;
  }

  static void Note(std::string_view event, Histories* seen) {
    auto n = document::FindField(event, "fullDocument.n");
    if (!n) n = document::FindField(event, "updateDescription.updatedFields.n");
    (*seen)[document::FindField(event, "documentKey._id").value().AsInt32()].push_back(
        StrCat(document::FindField(event, "operationType").value().AsString(), " ", n ? n->AsInt32() : 0));
  }

  std::vector<std::unique_ptr<client::Client>> clients_;
  v1::ReadChangesRequest request_;
  std::atomic<int> resumes_wanted_{0};
  std::atomic<int> resumes_{0};
  std::atomic<uint64_t> end_{UINT64_MAX};
  std::future<absl::StatusOr<Histories>> result_;  // declared last: its destructor waits for the thread
};

class CompletenessTest : public ChangeStreamTest {
 protected:
  void TearDown() override { stop_ = true; }

  void StartWritersAndFollower() {
    Run({"collection", "create", kWatched, "--shard-key", R"({"_id": 1})", "--split-at", R"({"_id": 60})"});
    follower_.emplace(*cluster_, cluster_->processes().ProxyEndpoints(), Open(kWatched));
    writing_client_ = cluster_->NewClient({.deadline = std::chrono::seconds(60)});
    for (int writer = 0; writer < kWriters; ++writer)
      writers_.push_back(std::async(std::launch::async, WriteUntil, writing_client_.get(), writer, &stop_));
  }

  void ExpectExactlyTheWrites() {
    stop_ = true;
    Histories written;
    for (auto& writer : writers_) {
      absl::StatusOr<Histories> own = writer.get();
      ASSERT_TRUE(own.ok()) << own.status();
      written.merge(*own);
    }
    absl::StatusOr<Histories> seen = follower_->EndAt(Read({}).value().complete_time());
    ASSERT_TRUE(seen.ok()) << seen.status();
    ASSERT_EQ(seen->size(), written.size());
    size_t writes = 0;
    for (const auto& [id, history] : written) {
      ASSERT_EQ((*seen)[id], history) << "of document " << id;
      writes += history.size();
    }
    std::cout << writes << " acknowledged writes, " << follower_->resumes() << " resumes\n";
  }

  std::string BeginMove(size_t index, bool reversible) {
    const std::vector<v1::Chunk> chunks = Chunks(kWatched);
    const v1::Chunk& chunk = chunks[index % chunks.size()];
    v1::MoveChunkRequest move;
    move.set_collection(kWatched);
    move.set_key(chunk.range().min());
    move.set_target(chunk.shard() == "s1" ? "s2" : "s1");
    move.set_reversible_ms(reversible ? 600'000 : 0);
    return StrCat(cluster_->client().MoveChunk(move, {.deadline = std::chrono::seconds(30)}).value().migration().id());
  }

  void KillLeaderOf(const std::string& shard) {
    const auto leader = [&] {
      const v1::ListShardsResponse shards = cluster_->client().ListShards().value();
      return std::ranges::find(shards.shards(), shard, &v1::Shard::name)->leader_endpoint();
    };
    std::string old;
    ASSERT_TRUE(Eventually([&] { return !(old = leader()).empty(); }));
    for (const local_cluster::ProcessInfo& info : cluster_->processes().Processes()) {
      if (info.process.endpoint != old) continue;
      ASSERT_TRUE(cluster_->processes().Kill(info.process.name).ok());
      ASSERT_TRUE(Eventually([&] { return !leader().empty() && leader() != old; }));
      ASSERT_TRUE(cluster_->processes().StartProcess(info.process.name).ok());
    }
  }

  std::atomic<bool> stop_{false};
  std::unique_ptr<client::Client> writing_client_;
  std::vector<std::future<absl::StatusOr<Histories>>> writers_;
  std::optional<Follower> follower_;
};

TEST_F(CompletenessTest, DeliversExactlyTheWritesAcrossMovesAndFailovers) {
  MiniClusterOptions options{.replicas = 3, .metadata = 3, .proxies = 2};
  // Two replicas, so that leaders with different clocks follow each other.
  for (const char* name : {"s1-a", "s2-b"}) options.process_flags[name] = {"--test-clock-offset=300ms"};
  ASSERT_NO_FATAL_FAILURE(StartWith(std::move(options)));
  ASSERT_NO_FATAL_FAILURE(StartWritersAndFollower());
  for (size_t move = 0; move < 20; ++move) {
    if (move == 7) Run({"chunk", "split", kWatched, "--at", R"({"_id": 30})"});
    const bool taken_back = move == 12;
    const std::string id = BeginMove(move, taken_back);
    if (move % 4 == 1) {
      ASSERT_NO_FATAL_FAILURE(KillLeaderOf(move % 8 == 1 ? "s1" : "s2"));
    }
    if (move == 10) {
      ASSERT_NO_FATAL_FAILURE(KillMetadataLeader());
    }
    for (size_t i = 0; i < 2 + move % 2; ++i) ASSERT_TRUE(follower_->Resume());
    Run({"move", "watch", id});
    if (taken_back) Run({"move", "rollback", id});
  }
  EXPECT_EQ(follower_->resumes(), 50);
  ExpectExactlyTheWrites();
}

TEST_F(CompletenessTest, ContinuesWhenAShardIsAddedAndOneIsRemoved) {
  ASSERT_NO_FATAL_FAILURE(StartWith({}));
  ASSERT_NO_FATAL_FAILURE(StartWritersAndFollower());
  const v1::ReadChangesRequest sleeper = Open(kWatched);
  Run({"shard", "add"});
  Run({"shard", "drain", "s1", "s2", "--wait", "60s"});
  v1::ReadChangesRequest after_drain = Open(kWatched);
  for (const char* shard : {"s1", "s2"}) Run({"shard", "remove", shard, "--deadline", "60s"});
  ASSERT_TRUE(follower_->Resume());
  ExpectExactlyTheWrites();
  EXPECT_TRUE(Read(after_drain).ok());
  const absl::Status lost = Read(sleeper).status();
  EXPECT_TRUE(absl::IsOutOfRange(lost)) << lost;
  EXPECT_THAT(lost.ToString(), ::testing::HasSubstr("shard s1 was removed"));
}

TEST_F(CompletenessTest, RefusesATokenThatIsOlderThanTheKeptChanges) {
  ASSERT_NO_FATAL_FAILURE(StartWith({.shards = 1, .flags = {{local_cluster::Role::kShard, {"--keep-changes=1s"}}}}));
  Run({"collection", "create", kWatched});
  const v1::ReadChangesRequest old = Open(kWatched);
  // A shard removes changes only when there are enough of them.
  for (int i = 0; i < 1500; ++i) ASSERT_TRUE(cluster_->client().Insert(kWatched, {Bson("{}")}).ok());
  absl::Status lost;
  ASSERT_TRUE(Eventually([&] { return !(lost = Read(old).status()).ok(); }));
  EXPECT_TRUE(absl::IsOutOfRange(lost)) << lost;
  lost = Read(old).status();  // the changes may have gone in the middle of the other read
  EXPECT_THAT(lost.ToString(), ::testing::HasSubstr("history is lost: shard s1: its oldest change is from"));
  v1::ReadChangesRequest fresh = Open(kWatched);
  Run({"insert", kWatched, "{}"});
  EXPECT_THAT(Kinds(&fresh), ::testing::ElementsAre("insert test.watched"));
}

TEST_F(CompletenessTest, PagesThroughLargeWritesOfSeveralShards) {
  ASSERT_NO_FATAL_FAILURE(StartWith({}));
  Run({"collection", "create", kWatched});
  v1::ReadChangesRequest stream = Open(kWatched);
  std::vector<std::string> documents;
  for (int32_t id = 0; id < 3000; ++id) {
    const size_t bytes = id == 1500 ? 15 << 20 : 5000;
    documents.push_back(document::Builder().Append("_id", id).Append("text", std::string(bytes, 'x')).Finish());
  }
  ASSERT_TRUE(cluster_->client().Insert(kWatched, documents, {.deadline = std::chrono::seconds(60)}).ok());
  std::vector<int> seen(documents.size());
  int pages = 0;
  for (bool more = true; more; ++pages) {
    const v1::ReadChangesResponse page = Read(stream).value();
    for (const v1::ChangeEvent& event : page.events())
      ++seen.at(static_cast<size_t>(document::FindField(event.document(), "documentKey._id").value().AsInt32()));
    stream.set_resume_token(page.resume_token());
    more = page.more();
  }
  EXPECT_GT(pages, 3);
  EXPECT_THAT(seen, ::testing::Each(1));
}

}  // namespace
}  // namespace terrane::testing
