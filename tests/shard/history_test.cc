#include "shard/history/history.h"

#include <gtest/gtest.h>

#include <array>

#include "common/base/error_kind.h"
#include "common/base/hybrid_clock.h"
#include "common/base/random.h"
#include "common/base/strings.h"
#include "net/rpc/status.h"
#include "support/memory_store.h"

namespace terrane::shard {
namespace {

using std::chrono::minutes;
using std::chrono::seconds;
using storage::Reach;

constexpr CollectionId kHistoryCollection{1};

// The history of one shard.
struct Owner {
  explicit Owner(size_t most_bytes = History::kUsualBytes)
      : history(&store, {.most_bytes = most_bytes, .on_wanted = [this] { ++wishes; }, .on_crowded = nullptr}) {}

  void Record(std::string id, uint64_t time, std::string before, std::string shard_key = "k") {
    history.Record({kHistoryCollection, std::move(shard_key), std::move(id), time, std::move(before)}, time);
  }
  void GetChunkFrom(const std::string& source, uint64_t time, const KeyRange& range = {}) {
    history.NoteArrival(kHistoryCollection, range, time, Arrivals::Source{source, CopyId(1), Position(7)});
  }
  absl::StatusOr<SharedVersion> FirstAfter(std::string_view id, uint64_t time, Reach reach = Reach::kDisk) {
    return history.FirstAfter(kHistoryCollection, {"k", id}, time, reach);
  }
  // The document, "unchanged" or "refused".
  std::string At(std::string_view id, uint64_t time) {
    const absl::StatusOr<SharedVersion> old = FirstAfter(id, time);
    if (absl::IsUnavailable(old.status())) return "later";
    return !old.ok() ? "refused" : *old == nullptr ? "unchanged" : (*old)->document;
  }

  int wishes = 0;
  storage::MemoryStore store{{}};
  History history;
};

TEST(HistoryTest, GivesEachOldVersionWithinItsMemory) {
  constexpr size_t kMostBytes = 20'000;
  Random random(1);
  Owner owner(kMostBytes);
  std::vector<std::map<std::string, std::string>> states(1);  // by time
  for (uint64_t now = 1; now < 2000; ++now) {
    if (now == 20) owner.history.TurnOn(now, minutes(5));
    auto state = states.back();
    const std::string changed = StrCat(10 + random.Below(40));
    owner.Record(changed, now, state[changed]);
    state[changed] = random.Below(4) == 0 ? "" : StrCat(now, std::string(random.Below(600), 'x'));
    states.push_back(state);
    ASSERT_LE(owner.history.bytes(), kMostBytes);

    if (now < 20) continue;
    const uint64_t time = now - random.Below(std::min<uint64_t>(now, 100));
    const std::string id = StrCat(10 + random.Below(40));
    const std::string old = owner.At(id, time);
    ASSERT_EQ(old == "unchanged" ? state[id] : old, states[time][id]) << now;

    const std::shared_ptr<Overlay> overlay = owner.history.OverlayAt(kHistoryCollection, time, Reach::kDisk).value();
    const std::unique_ptr<Candidates> candidates = overlay->CandidatesOf(0).value();
    if (candidates == nullptr) continue;
    for (candidates->Seek({}); candidates->Valid(); candidates->Next()) {
      const std::string one(candidates->place().id);
      if (const Overlay::Version version = overlay->Find({"k", one}).value()) state[one] = *version;
    }
    for (const auto& [one, document] : state) ASSERT_EQ(document, states[time][one]) << now;
  }
  EXPECT_EQ(ErrorKindOf(owner.FirstAfter("10", 5, Reach::kMemory).status()), ErrorKind::kNeedsWorker);
}

TEST(HistoryTest, KeepsWhatFitsIntoMemoryWhileNoSnapshotIsInUse) {
  Owner owner(6000);
  for (uint64_t time = 1; time <= 30; ++time) owner.Record(time % 2 == 0 ? "a" : "b", time, StrCat("before ", time));
  EXPECT_EQ(owner.At("a", 4), "refused");
  owner.history.TurnOn(30, minutes(5));
  owner.Record("a", 31, "before 31");
  EXPECT_EQ(owner.At("a", 24), "before 26");
  EXPECT_EQ(owner.At("b", 24), "before 25");
  EXPECT_EQ(owner.At("b", 29), "unchanged");
  EXPECT_EQ(owner.At("a", 30), "before 31");
  owner.history.Expire(HybridSpan(minutes(11)));
  EXPECT_EQ(owner.history.bytes(), 0);
}

TEST(HistoryTest, WritesNothingToTheDiskThatIsOlderThanAllTransactions) {
  Owner owner(3000);
  for (uint64_t time = 1; time <= 30; ++time) owner.Record("a", time, "old");
  owner.history.Expire(30);
  owner.history.TurnOn(30, kTransactionLifetime);
  for (uint64_t time = 31; time <= 40; ++time) owner.Record("a", time, StrCat("before ", time));
  EXPECT_EQ(owner.FirstAfter("a", 30, Reach::kMemory).value()->document, "before 31");
  EXPECT_EQ(owner.At("a", 29), "refused");
}

TEST(HistoryTest, KeepsVersionsAsLongAsTheLongestSnapshotLasts) {
  for (const minutes length : {minutes(1), minutes(5)}) {
    Owner owner(1000);
    owner.history.TurnOn(1, length);
    owner.Record("a", 10, std::string(2000, 'x'));
    owner.history.Tidy(HybridSpan(length - seconds(1)));
    EXPECT_EQ(owner.At("a", 5).size(), 2000);
    owner.history.Tidy(HybridSpan(length + seconds(1)));
    EXPECT_EQ(owner.At("a", 5), "refused");
    EXPECT_EQ(owner.At("a", 10), "unchanged");
  }
}

TEST(HistoryTest, FindsOldVersionsOnBothSidesOfAMoveThatNoSnapshotWasOpenFor) {
  Owner first, second;
  const uint64_t later = HybridSpan(minutes(2));
  first.Record("a", 10, "at the first");
  second.history.Miss(15);
  second.GetChunkFrom("0", later - 10);
  second.Record("b", later - 5, "at the second");
  first.history.Tidy(later);
  second.history.TurnOn(later, minutes(5));
  EXPECT_EQ(second.At("b", 5), "later");
  const Arrivals::Want want = second.history.Wanted().at(0);
  second.history.Inherit(want, first.history.Export(want.request));
  EXPECT_EQ(second.At("a", 5), "at the first");
  EXPECT_EQ(second.At("b", 5), "at the second");
  first.history.Tidy(later + 1);
  EXPECT_EQ(first.At("a", 5), "at the first");
}

class InheritanceTest : public ::testing::Test {
 protected:
  InheritanceTest() {
    for (Owner& owner : owners_) owner.history.TurnOn(1, minutes(5));
  }
  // Returns how many old versions have travelled.
  int PassOnAll() {
    int versions = 0;
    for (bool has_asked = true; std::exchange(has_asked, false);) {
      for (Owner& owner : owners_) {
        for (const Arrivals::Want& want : owner.history.Wanted()) {
          const auto page = owners_.at(std::stoul(want.shard)).history.Export(want.request);
          versions += page.ok() ? page->changes_size() : 0;
          owner.history.Inherit(want, page);
          has_asked = true;
        }
      }
    }
    return versions;
  }
  static uint64_t Second(int second) { return HybridSpan(seconds(second)); }

  std::array<Owner, 2> owners_ = {Owner(4000), Owner(4000)};  // so there are several pages
};

TEST_F(InheritanceTest, AnOldSnapshotGetsOnlyItsVersionsFromAllFormerOwners) {
  auto& [first, second] = owners_;
  for (int at = 2; at < 30; ++at) {
    for (const char* id : {"a", "b", "c"}) first.Record(id, Second(at), StrCat("before ", at));
  }
  first.Record("a", Second(30), "of another chunk", "z");
  second.GetChunkFrom("0", Second(60), {"", "m"});
  second.Record("d", Second(70), "at the second");
  first.GetChunkFrom("1", Second(120), {"", "m"});
  first.Record("d", Second(130), "back again");
  EXPECT_EQ(first.wishes + second.wishes, 0);

  EXPECT_EQ(first.At("d", Second(10)), "later");
  EXPECT_EQ(PassOnAll(), 4 + 5);  // one each of a, b and c, and those of d
  EXPECT_EQ(first.At("a", Second(10)), "before 11");
  EXPECT_EQ(first.At("d", Second(10)), "at the second");
  EXPECT_EQ(first.At("e", Second(10)), "unchanged");
  EXPECT_EQ(first.At("d", Second(115)), "back again");
  EXPECT_EQ(second.At("a", Second(20)), "later");
  PassOnAll();
  EXPECT_EQ(second.At("a", Second(20)), "before 21");
}

TEST_F(InheritanceTest, AGapBeforeTheSnapshotHidesNoVersionOfANeighbour) {
  auto& [first, second] = owners_;
  second.GetChunkFrom("0", Second(52), {"m", std::nullopt});
  second.history.Miss(Second(53));
  first.Record("a", Second(55), "old");
  second.GetChunkFrom("0", Second(56), {"", "m"});
  Owner third;
  third.history.TurnOn(1, minutes(5));
  third.GetChunkFrom("1", Second(58));
  for (int round = 0; round < 5 && third.At("a", Second(54)) != "old"; ++round) {
    for (const Arrivals::Want& want : third.history.Wanted())
      third.history.Inherit(want, second.history.Export(want.request));
    PassOnAll();
  }
  EXPECT_EQ(third.At("a", Second(54)), "old");
}

TEST_F(InheritanceTest, RecentSnapshotsShareOneTransfer) {
  auto& [first, second] = owners_;
  for (int at = 52; at < 60; ++at) first.Record("a", Second(at), StrCat("before ", at));
  second.GetChunkFrom("0", Second(60));
  EXPECT_EQ(second.At("a", Second(58)), "later");
  EXPECT_EQ(PassOnAll(), 8);
  for (int at = 51; at < 59; ++at) EXPECT_EQ(second.At("a", Second(at)), StrCat("before ", at + 1));
}

TEST_F(InheritanceTest, ARecentSnapshotNeedsNothingFromOwnersOfLongAgo) {
  for (int at = 4; at <= 40; at += 4) {
    const size_t source = at % 8 == 0 ? 1 : 0;
    owners_.at(source).Record("a", Second(at - 1), StrCat("before ", at - 1));
    owners_.at(1 - source).GetChunkFrom(StrCat(source), Second(at));
  }
  auto& [first, second] = owners_;
  EXPECT_EQ(first.At("a", Second(38)), "later");
  EXPECT_LE(PassOnAll(), 3 * 3);  // the last ten seconds have three moves and three changes
  for (int at = 30; at < 40; at += 4) EXPECT_EQ(first.At("a", Second(at)), StrCat("before ", at + 1));
  EXPECT_EQ(second.At("a", Second(26)), "later");
  PassOnAll();
  EXPECT_EQ(second.At("a", Second(26)), "before 27");
}

TEST_F(InheritanceTest, ASnapshotFailsWhileTheFormerOwnerDoesNotAnswer) {
  auto& [first, second] = owners_;
  first.Record("a", 10, "old");
  second.GetChunkFrom("0", 20);
  EXPECT_EQ(second.At("a", 5), "later");
  second.history.Inherit(second.history.Wanted().at(0), absl::UnavailableError("away"));
  EXPECT_EQ(second.At("a", 5), "refused");
  PassOnAll();
  EXPECT_EQ(second.At("a", 5), "old");
}

TEST_F(InheritanceTest, ASnapshotFailsIfOneOwnerHasMissedChangesAfterIt) {
  auto& [first, second] = owners_;
  first.history.Miss(10);
  second.history.Miss(15);
  second.GetChunkFrom("0", 20);
  EXPECT_EQ(second.At("a", 9), "later");
  PassOnAll();
  EXPECT_EQ(second.At("a", 9), "refused");
  EXPECT_EQ(second.At("a", 10), "unchanged");
  second.history.Miss(25);
  EXPECT_EQ(second.At("a", 10), "refused");
}

}  // namespace
}  // namespace terrane::shard
