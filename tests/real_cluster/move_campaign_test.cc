// Moves under traffic whose histories are judged, while a process of any role is killed, paused or cut off at any place of
// the moves. Five collections move together in each round.
//
// TERRANE_LONG=1: each role, place and fault in a random order, and over 1,000 moves. Otherwise a few of them.
#include <algorithm>
#include <iostream>
#include <random>
#include <set>
#include <tuple>

#include "absl/strings/str_format.h"
#include "replica_set.h"
#include "replicated_move.h"
#include "support/history_workload.h"

namespace terrane::testing {
namespace {

enum class Blow { kKill, kPause, kPartition };
constexpr Place kCampaignPlaces[] = {{"planned", Migration::PLANNED},
                                     {"preparing", Migration::PREPARING},
                                     kCopying,
                                     kCatchingUp,
                                     kVerifying,
                                     kBeforeF,
                                     kBehindF,
                                     kBehindK,
                                     kBehindG,
                                     {"committed", Migration::COMMITTED},
                                     {"reversible", Migration::REVERSIBLE},
                                     {"cleaning", Migration::CLEANING}};
constexpr size_t kRoles = std::size(kVictims) + 1;  // and a proxy
constexpr size_t kMovesTogether = 5;

struct Cell {
  size_t place;
  size_t role;
  Blow blow;
  bool operator<(const Cell& other) const {
    return std::tie(place, role, blow) < std::tie(other.place, other.role, other.blow);
  }
};

class MoveCampaignTest : public ReplicatedMoveTest {
 protected:
  void SetUp() override {
    ASSERT_NO_FATAL_FAILURE(StartCluster({.shards = 2, .replicas = 3, .metadata = 3, .proxies = 2, .network = true}));
    Set("migration.moves_per_shard", "8");
    for (size_t i = 0; i < kMovesTogether; ++i) {
      auto workload = HistoryWorkload::Start(
          {.proxies = cluster_->processes().ProxyEndpoints(), .collection = NameOfCollection(i), .clients = 2});
      ASSERT_TRUE(workload.ok()) << workload.status();
      histories_.push_back(*std::move(workload));
    }
  }
  void TearDown() override {
    histories_.clear();
    ReplicatedMoveTest::TearDown();
  }
  static std::string NameOfCollection(size_t i) { return StrCat("test.histories", i); }
  void Set(const std::string& name, const std::string& value) {
    EXPECT_TRUE(Await([&] { return test::SetSetting(proxy_, name, value).ok(); })) << name;
  }
  absl::Status Strike(Blow blow, const std::string& victim) {
    if (blow == Blow::kKill) return cluster_->processes().Kill(victim);
    if (blow == Blow::kPause) return cluster_->processes().Pause(victim);
    std::set<std::string> others;
    for (const auto& info : cluster_->processes().Processes()) {
      if (info.process.name != victim) others.insert(info.process.name);
    }
    cluster_->network().Isolate(victim, others);
    return absl::OkStatus();
  }
  absl::Status Heal(Blow blow, const std::string& victim) {
    cluster_->network().Heal();
    return blow == Blow::kPause ? cluster_->processes().Resume(victim) : cluster_->processes().StartProcess(victim);
  }

  void RunRound(const Cell& cell, std::chrono::milliseconds length) {
    const Place& place = kCampaignPlaces[cell.place];
    Set("test.pause_at", place.pause_at);
    std::vector<Migration> moves;
    for (size_t i = 0; i < kMovesTogether; ++i) {
      v1::MoveChunkRequest request;
      request.set_collection(NameOfCollection(i));
      const auto begun = BeginMove(request);
      ASSERT_TRUE(begun.ok()) << begun.status();
      moves.push_back(*begun);
    }
    const auto held = AwaitRecord(moves.back().id(), [&](const Migration& record) { return Held(place, record); });
    ASSERT_TRUE(held.ok()) << held.status();
    const std::string victim = cell.role < std::size(kVictims) ? VictimOf(kVictims[cell.role], *held) : "p1";
    ASSERT_TRUE(Strike(cell.blow, victim).ok()) << victim;
    Set("test.pause_at", "");
    // The victim may come back before the moves end, or after it.
    const auto healed = std::chrono::steady_clock::now() + length;
    Await([&] { return std::chrono::steady_clock::now() >= healed; });
    const absl::Status back = Heal(cell.blow, victim);
    ASSERT_TRUE(back.ok()) << back;
    for (const Migration& move : moves) {
      const auto ended = AwaitRecord(move.id(), Ended);
      ASSERT_TRUE(ended.ok()) << ended.status();
      ++(ended->stage() == Migration::DONE ? done_ : aborted_);
    }
    ++rounds_[cell];
  }

  void PrintTable() {
    std::cout << "rounds with a kill/pause/partition\n" << absl::StrFormat("%-20s", "");
    for (const Victim victim : kVictims) std::cout << absl::StrFormat("%-17s", NameOf(victim));
    std::cout << "proxy\n";
    for (size_t place = 0; place < std::size(kCampaignPlaces); ++place) {
      std::cout << absl::StrFormat("%-20s", kCampaignPlaces[place].pause_at);
      for (size_t role = 0; role < kRoles; ++role) {
        std::cout << absl::StrFormat("%d/%d/%-13d", rounds_[{place, role, Blow::kKill}],
                                     rounds_[{place, role, Blow::kPause}], rounds_[{place, role, Blow::kPartition}]);
      }
      std::cout << "\n";
    }
    std::cout << done_ << " moves done, " << aborted_ << " aborted\n";
  }

  std::vector<std::unique_ptr<HistoryWorkload>> histories_;
  std::map<Cell, int> rounds_;
  int done_ = 0;
  int aborted_ = 0;
};

TEST_F(MoveCampaignTest, EndsEveryMoveAndKeepsHistoriesExact) {
  std::vector<Cell> cells;
  for (size_t place = 0; place < std::size(kCampaignPlaces); ++place) {
    for (size_t role = 0; role < kRoles; ++role) {
      for (const Blow blow : {Blow::kKill, Blow::kPause, Blow::kPartition}) cells.push_back({place, role, blow});
    }
  }
  std::mt19937 random(1);
  std::shuffle(cells.begin(), cells.end(), random);
  if (!Long()) cells.resize(4);
  for (const Cell& cell : cells) {
    SCOPED_TRACE(
        StrCat(kCampaignPlaces[cell.place].pause_at, ", role ", cell.role, ", fault ", static_cast<int>(cell.blow)));
    ASSERT_NO_FATAL_FAILURE(RunRound(cell, std::chrono::milliseconds(random() % 1200)));
  }
  PrintTable();
  EXPECT_GT(done_, aborted_);
  int64_t operations = 0;
  for (const auto& workload : histories_) {
    EXPECT_TRUE(workload->AwaitProgress(50).ok());
    const absl::StatusOr<HistoryResult> result = workload->Stop();
    ASSERT_TRUE(result.ok()) << result.status();
    operations += result->operations;
  }
  std::cout << operations << " operations\n";
  ExpectSoundReceipts();
  const CliResult checked = cluster_->Terrane({"check"});
  EXPECT_EQ(checked.exit, 0) << checked.out << checked.err;
}

}  // namespace
}  // namespace terrane::testing
