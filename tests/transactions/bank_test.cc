// Money moves between shards while chunks move, processes die and clocks jump. Snapshots, a change stream and a backup must
// always show the same sum. TERRANE_LONG=1 runs it for 30 minutes, TERRANE_BANK_SECONDS=n for another time.
#include <cstdio>
#include <random>

#include "common/base/hybrid_clock.h"
#include "common/base/mutex.h"
#include "common/runtime/clock_jump.h"
#include "transactions/shards_fixture.h"

namespace terrane::testing {
namespace {

constexpr int kAccounts = 60;
constexpr int kAccountsOfOneWriter = 20;
constexpr const char* kBank = "bank.accounts";

std::chrono::seconds BankTime() {
  if (const char* seconds = std::getenv("TERRANE_BANK_SECONDS")) return std::chrono::seconds(std::stoi(seconds));
  const char* const is_long = std::getenv("TERRANE_LONG");
  return std::chrono::seconds(is_long != nullptr && std::string_view(is_long) != "0" ? 1800 : 0);
}

class BankTest : public SeveralShardsTest {
 protected:
  using Balances = std::map<int64_t, int64_t>;

  static std::string Account(int64_t id) { return document::Builder().Append("_id", id).Finish(); }
  static void Note(std::string_view account, Balances* balances) {
    (*balances)[document::FindDirect(account, "_id")->AsInt64()] = document::FindDirect(account, "n")->AsInt64();
  }
  static int64_t Sum(const Balances& balances) {
    int64_t sum = 0;
    for (const auto& [id, balance] : balances) sum += balance;
    return sum;
  }
  static absl::StatusOr<Balances> Snapshot(client::Client& client) {
    Balances balances;
    TERRANE_RETURN_IF_ERROR(client.RunTransaction([&](client::Transaction& transaction) -> absl::Status {
      balances.clear();
      TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> accounts, transaction.Find(kBank));
      for (const std::string& account : accounts) Note(account, &balances);
      return absl::OkStatus();
    }));
    return balances;
  }

  // A shard may refuse a transaction while the clocks are far apart. No other error is allowed.
  bool IsRefusedForClocks(const absl::Status& status) {
    const bool is_refused = has_jumped_far_ && rpc::ReasonOf(status) == v1::ErrorDetail::CLOCK_AHEAD;
    refusals_ += is_refused ? 1 : 0;
    return is_refused;
  }

  void OpenBank() {
    MiniClusterOptions options{.shards = 3, .replicas = 3, .metadata = 3, .proxies = 2};
    options.flags[local_cluster::Role::kShard] = {"--test-clock-jump=jump"};
    ASSERT_NO_FATAL_FAILURE(StartWith(options));
    for (const local_cluster::ProcessInfo& one : cluster_->processes().Processes()) {
      if (one.process.role == local_cluster::Role::kShard)
        clocks_[one.process.name] = MapClockJump(one.directory / "jump").value();
    }
    first_ = cluster_->NewClient({.deadline = kPatient});
    v1::CreateCollectionRequest create;
    create.set_name(kBank);
    create.set_chunks(6);
    ASSERT_TRUE(first_->CreateCollection(create).ok());
    std::vector<std::string> accounts;
    accounts.reserve(kAccounts);
    for (int64_t id = 0; id < kAccounts; ++id)
      accounts.push_back(document::Builder().Append("_id", id).Append("n", int64_t{0}).Finish());
    ASSERT_TRUE(first_->Insert(kBank, accounts).ok());
  }

  void Transfer(const std::stop_token& stop, unsigned seed) {
    for (std::mt19937 random(seed); !stop.stop_requested();) {
      const std::array<int64_t, 2> ids = {static_cast<int64_t>(random() % kAccounts),
                                          static_cast<int64_t>(random() % kAccounts)};
      const absl::Status status = first_->RunTransaction([&](client::Transaction& transaction) {
        TERRANE_RETURN_IF_ERROR(transaction.Update(kBank, Account(ids[0]), Bson(R"({"$inc": {"n": -1}})")).status());
        return transaction.Update(kBank, Account(ids[1]), Bson(R"({"$inc": {"n": 1}})")).status();
      });
      if (IsRefusedForClocks(status)) continue;
      ASSERT_EQ(status, absl::OkStatus());
      ++transfers_;
      MutexLock lock(mutex_);
      --expected_[ids[0]];
      ++expected_[ids[1]];
    }
  }
  void Audit(const std::stop_token& stop) {
    while (!stop.stop_requested()) {
      const absl::StatusOr<Balances> balances = Snapshot(*first_);
      if (IsRefusedForClocks(balances.status())) continue;
      ++audits_;
      ASSERT_EQ(balances.status(), absl::OkStatus());
      ASSERT_EQ(balances->size(), kAccounts);
      ASSERT_EQ(Sum(*balances), 0);
    }
  }
  // Writes some accounts in turn, outside of transactions. A lost write would show in the end. Each write waits for a lock, so
  // no lock lasts longer than from the start of one write to the end of the next write of the same account.
  void Touch(const std::stop_token& stop, int first) {
    std::vector began(kAccountsOfOneWriter, std::chrono::steady_clock::now());
    for (size_t next = 0; !stop.stop_requested(); next = (next + 1) % began.size(), ++touches_) {
      const auto before = std::exchange(began[next], std::chrono::steady_clock::now());
      ASSERT_EQ(first_->Update(kBank, Account(first + static_cast<int64_t>(next)), Bson(R"({"$inc": {"touched": 1}})"))
                    .status(),
                absl::OkStatus());
      MutexLock lock(mutex_);
      longest_lock_ = std::max<std::chrono::duration<double>>(longest_lock_, std::chrono::steady_clock::now() - before);
    }
  }
  // Applies the next page of the stream. The sum must be right whenever the time changes.
  void Follow() {
    const absl::StatusOr<v1::ReadChangesResponse> page = Read(stream_);
    if (IsRefusedForClocks(page.status())) return;
    ASSERT_EQ(page.status(), absl::OkStatus());
    for (const v1::ChangeEvent& event : page->events()) {
      ASSERT_GE(event.time(), stream_time_);
      if (std::exchange(stream_time_, event.time()) != event.time()) {
        ASSERT_EQ(Sum(streamed_), 0) << "before " << document::ToRelaxedJson(event.document());
      }
      Note(document::FindDirect(event.document(), "fullDocument")->AsDocument(), &streamed_);
    }
    stream_.set_resume_token(page->resume_token());
    streamed_until_ = page->complete_time();
  }

  void MoveAChunk() {
    const v1::Chunk chunk = Chunks(kBank).at(random_() % 6);
    v1::MoveChunkRequest move;
    move.set_collection(kBank);
    move.set_key(chunk.range().min());
    move.set_target(chunk.shard() == "s1" ? "s2" : chunk.shard() == "s2" ? "s3" : "s1");
    EXPECT_EQ(first_->MoveChunk(move).status(), absl::OkStatus());
  }
  // The clocks stay near enough for all transactions.
  void JumpALittle() {
    for (const auto& [replica, jump] : clocks_) *jump = static_cast<int64_t>(random_() % 200);
  }
  // The clocks of one shard jump by some seconds, and return when the cluster has noticed that.
  void JumpFar(int64_t ms) {
    has_jumped_far_ = true;
    const std::string shard = Chunks(kBank).at(random_() % 6).shard();
    for (const auto& [replica, jump] : clocks_) {
      if (replica.starts_with(shard)) *jump = ms;
    }
    EXPECT_TRUE(Await([&, refusals = refusals_.load(), transfers = transfers_.load()] {
      return refusals_ > refusals || transfers_ > transfers + 500;
    }));
    for (const auto& [replica, jump] : clocks_) *jump = 0;
    ++far_jumps_;
    // The times in the logs never go back, so they can still be ahead of the clocks.
    EXPECT_TRUE(Eventually([&] {
      const absl::StatusOr<v1::ReadChangesResponse> page = Read({});
      return page.ok() && WallOfHybrid(page->complete_time()) <= Clock::System()->Wall();
    }));
    AwaitTransfers();
  }
  void KillAndStart(const std::string& name) {
    ASSERT_EQ(cluster_->processes().Kill(name), absl::OkStatus());
    AwaitTransfers();
    ASSERT_NO_FATAL_FAILURE(StartProcess(name));
  }
  std::string LeaderOfAShard() {
    const v1::Shard shard = first_->ListShards().value().shards(static_cast<int>(random_() % 3));
    uint64_t leader = 1;
    for (const v1::ReplicaStatus& replica : shard.statistics().replicas()) {
      if (replica.leader()) leader = replica.replica_id();
    }
    return StrCat(shard.name(), "-", std::string(1, static_cast<char>('a' + leader - 1)));
  }
  void AwaitTransfers() {
    EXPECT_TRUE(Await([&, before = transfers_.load()] { return transfers_ > before + 100; }, std::chrono::seconds(60)));
  }

  std::mt19937 random_{1};
  std::atomic<int64_t> transfers_ = 0;
  int64_t audits_ = 0;
  std::atomic<int64_t> touches_ = 0;
  std::map<std::string, std::shared_ptr<ClockJump>> clocks_;  // by replica
  std::atomic<bool> has_jumped_far_ = false;
  int far_jumps_ = 0;
  std::atomic<int64_t> refusals_ = 0;
  Mutex mutex_;
  std::chrono::duration<double> longest_lock_ ABSL_GUARDED_BY(mutex_){0};
  Balances expected_ ABSL_GUARDED_BY(mutex_);
  v1::ReadChangesRequest stream_;
  Balances streamed_;
  uint64_t stream_time_ = 0;
  uint64_t streamed_until_ = 0;
};

TEST_F(BankTest, KeepsItsSumInSnapshotsStreamsAndBackupsWhileChunksMoveProcessesDieAndClocksJump) {
  ASSERT_NO_FATAL_FAILURE(OpenBank());
  stream_ = Open(kBank);
  stream_.set_full_document(true);
  stream_.set_max_wait_ms(100);
  stream_.set_limit(101);  // so pages end within transactions
  std::vector<std::jthread> clients;
  clients.reserve(4);
  for (unsigned seed = 0; seed < 4; ++seed)
    clients.emplace_back([this, seed](const std::stop_token& stop) { Transfer(stop, seed); });
  clients.emplace_back([this](const std::stop_token& stop) { Audit(stop); });
  for (int first = 0; first < kAccounts; first += kAccountsOfOneWriter)
    clients.emplace_back([this, first](const std::stop_token& stop) { Touch(stop, first); });
  clients.emplace_back([this](const std::stop_token& stop) {
    while (!stop.stop_requested()) ASSERT_NO_FATAL_FAILURE(Follow());
  });
  const std::string backup = cluster_->directory() / "backup";
  const auto end = std::chrono::steady_clock::now() + BankTime();
  int rounds = 0;
  for (; !HasFailure() && (rounds < 4 || std::chrono::steady_clock::now() < end); ++rounds) {
    JumpALittle();
    AwaitTransfers();
    if (rounds == 1 || rounds == 3) Run({"backup", "create", backup});
    MoveAChunk();
    if (rounds % 5 == 2) {
      ASSERT_NO_FATAL_FAILURE(KillMetadataLeader());
    }
    ASSERT_NO_FATAL_FAILURE(KillAndStart(rounds % 2 == 0 ? LeaderOfAShard() : StrCat("p", 1 + rounds / 2 % 2)));
    EXPECT_TRUE(Eventually([&] { return first_->Status().value().active_migrations().empty(); }));
    if (rounds % 10 == 3 || rounds % 10 == 8) JumpFar(rounds % 10 == 3 ? 3000 : -3000);
  }
  clients.clear();
  ASSERT_FALSE(HasFailure());

  const Balances last = Snapshot(*first_).value();
  for (const uint64_t now = Read({}).value().complete_time(); streamed_until_ < now;) ASSERT_NO_FATAL_FAILURE(Follow());
  const MutexLock lock(mutex_);
  for (const auto& [id, balance] : last) {
    EXPECT_EQ(balance, expected_[id]) << id;
    EXPECT_EQ(balance, streamed_[id]) << id;
  }
  const auto touched =
      first_->Aggregate(kBank, Bson(R"({"0": {"$group": {"_id": 0, "n": {"$sum": "$touched"}}}})"))->Next();
  EXPECT_EQ(document::FindDirect(*touched.value(), "n")->AsInt64(), touches_.load());
  Run({"check"});
  const auto moved = std::ranges::count(Moves(), v1::Migration::DONE, &v1::Migration::stage);
  std::printf("%s\n",
              StrCat(rounds, " kills of shard leaders and proxies, ", moved, " moves, ", far_jumps_,
                     " jumps of 3 s with ", refusals_.load(), " refusals, ", transfers_.load(), " transfers, ", audits_,
                     " sums, ", touches_.load(), " plain writes; no lock lasted over ", longest_lock_.count(), " s")
                  .c_str());

  const auto other = MiniCluster::Start().value();
  const CliResult restored = other->Terrane({"restore", backup});
  ASSERT_EQ(restored.exit, 0) << restored.err;
  const Balances then = Snapshot(other->client()).value();
  EXPECT_EQ(then.size(), kAccounts);
  EXPECT_NE(then, last);
  EXPECT_EQ(Sum(then), 0);
}

}  // namespace
}  // namespace terrane::testing
