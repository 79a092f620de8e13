#include "shard/history/history.h"

#include <gtest/gtest.h>

#include <array>
#include <filesystem>

#include "common/base/error_kind.h"
#include "common/base/hybrid_clock.h"
#include "common/base/random.h"
#include "common/base/strings.h"
#include "net/rpc/status.h"
#include "support/memory_store.h"
#include "support/temp_directory.h"

namespace terrane::shard {
namespace {

using std::chrono::minutes;
using std::chrono::seconds;
using storage::Reach;

constexpr CollectionId kHistoryCollection{1};

uint64_t Second(int second) {
  return HybridSpan(seconds(second));
}

// The history of one shard.
struct Owner {
  explicit Owner(size_t most_bytes = History::kUsualBytes, storage::Store* real_store = nullptr,
                 bool asks_peers = false)
      : history(real_store != nullptr ? real_store : &store, {.most_bytes = most_bytes,
                                                              .on_wanted = [this] { ++wishes; },
                                                              .on_crowded = nullptr,
                                                              .asks_peers = asks_peers}) {}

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
  EXPECT_EQ(owner.history.FirstAfter(CollectionId(2), {"k", "a"}, 4, Reach::kDisk).value(), nullptr);
  owner.history.TurnOn(30, minutes(5));
  owner.Record("a", 31, "before 31");
  EXPECT_EQ(owner.At("a", 24), "before 26");
  EXPECT_EQ(owner.At("b", 24), "before 25");
  EXPECT_EQ(owner.At("b", 29), "unchanged");
  EXPECT_EQ(owner.At("a", 30), "before 31");
  owner.history.Expire(HybridSpan(minutes(11)));
  EXPECT_EQ(owner.history.bytes(), 0);
}

TEST(HistoryTest, ListsTheChangesAfterATimeIfTheMemoryHasThemAll) {
  Owner owner(6000);
  const auto after = [&owner](uint64_t time, size_t most = 100) {
    std::vector<SharedVersion> versions;
    if (!owner.history.ChangesAfter(kHistoryCollection, time, most, &versions)) return StrCat("no ", versions.size());
    std::string times;
    for (const SharedVersion& version : versions) StrAppend(&times, version->time, " ");
    return times;
  };
  for (uint64_t time = 1; time <= 30; ++time) owner.Record("a", time, "old");
  owner.history.Record({CollectionId(2), "k", "a", 31, "of another collection"}, 31);
  owner.history.Record({kHistoryCollection, "k", "b", 29, "of a late commit"}, 32);
  EXPECT_EQ(after(28), "29 30 29 ");
  EXPECT_EQ(after(28, 2), "no 0");
  EXPECT_EQ(after(30), "");
  EXPECT_EQ(after(2), "no 0");
  owner.GetChunkFrom("0", 40);
  EXPECT_EQ(after(39), "no 0");
  EXPECT_EQ(after(40), "");
  owner.history.Miss(50);
  EXPECT_EQ(after(49), "no 0");
}

TEST(HistoryTest, TheNextSearchOfASnapshotAddsOnlyTheNewChanges) {
  Owner owner;
  owner.history.TurnOn(1, kTransactionLifetime);
  const auto overlay = [&owner] { return owner.history.OverlayAt(kHistoryCollection, 1, Reach::kMemory); };
  // All together are too many to be sorted on a thread that must not block.
  for (uint64_t time = 2; time < 20'000; ++time) {
    owner.Record(StrCat(time % 15'000), time, StrCat("before ", time));
    if (time % 5000 == 0) {
      ASSERT_EQ(*overlay().value()->Find({"k", "4999"}).value(), "before 4999");
    }
  }
  const std::shared_ptr<Overlay> in_use = overlay().value();
  EXPECT_EQ(*in_use->Find({"k", "4999"}).value(), "before 4999");
  EXPECT_EQ(*in_use->Find({"k", "1"}).value(), "before 15001");
  EXPECT_EQ(ErrorKindOf(overlay().status()), ErrorKind::kNeedsWorker);
}

TEST(HistoryTest, KeepsVersionsBetweenTwoUsesOfSnapshots) {
  const auto after_a_pause = [](seconds length, std::chrono::hours pause) {
    Owner owner(1000);
    owner.history.TurnOn(1, length);
    const uint64_t now = HybridSpan(pause);
    owner.history.Tidy(now);
    owner.Record("a", now + 1, std::string(2000, 'x'));
    return owner.At("a", now).substr(0, 7);
  };
  EXPECT_EQ(after_a_pause(minutes(5), std::chrono::hours(24)), "xxxxxxx");
  EXPECT_EQ(after_a_pause(minutes(5), std::chrono::hours(26)), "refused");
  EXPECT_EQ(after_a_pause(kTransactionLifetime, std::chrono::hours(1)), "refused");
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

class CopyingAheadTest : public ::testing::Test {
 protected:
  CopyingAheadTest() { target_.history.SetImports({{kHistoryCollection, KeyRange(), CopyId(2), source_record_}}); }

  // Returns how many old versions have travelled.
  int Copy(uint64_t complete_until) {
    int versions = 0;
    for (auto wanted = target_.history.Wanted(); !wanted.empty(); wanted = target_.history.Wanted()) {
      const auto page = source_.history.Export(wanted.front().request, complete_until);
      versions += page.value().changes_size();
      target_.history.Inherit(wanted.front(), page);
    }
    return versions;
  }
  void Arrive(uint64_t time) { target_.history.NoteArrival(kHistoryCollection, KeyRange(), time, source_record_); }

  const Arrivals::Source source_record_{"0", CopyId(1), Position(7), /*answers_ahead=*/true};
  Owner source_{4000};
  Owner target_{4000};
};

TEST_F(CopyingAheadTest, OnlyTheLastChangesTravelAfterTheSwitch) {
  for (Owner* owner : {&source_, &target_}) owner->history.TurnOn(1, minutes(5));
  for (int at = 2; at < 100; ++at) source_.Record(StrCat(at % 7), Second(at), StrCat("before ", at));
  EXPECT_TRUE(target_.history.IsBehindImport(kHistoryCollection, KeyRange(), nullptr));
  EXPECT_EQ(Copy(Second(98)), 98 + 1);  // a prepared change may still count at 99
  EXPECT_FALSE(target_.history.IsBehindImport(kHistoryCollection, KeyRange(), nullptr));
  std::vector<SharedVersion> own;
  EXPECT_TRUE(target_.history.ChangesAfter(kHistoryCollection, Second(50), 0, &own));

  source_.history.Record({kHistoryCollection, "k", "late", Second(99), "prepared"}, Second(100));
  Arrive(Second(101));
  EXPECT_EQ(target_.At("3", Second(5)), "later");
  EXPECT_EQ(Copy(Second(100)), 2);
  EXPECT_EQ(target_.At("late", Second(5)), "prepared");
  for (int at = 2; at < 100; ++at) EXPECT_EQ(target_.At(StrCat(at % 7), Second(at - 1)), StrCat("before ", at));
  EXPECT_TRUE(target_.history.Wanted().empty());
}

TEST_F(CopyingAheadTest, ARoundThatHasBegunBeforeTheSwitchIsNotTheLast) {
  source_.history.TurnOn(1, minutes(5));
  const Arrivals::Want early = target_.history.Wanted().at(0);
  const auto page = source_.history.Export(early.request, Second(1));
  source_.Record("a", Second(2), "old");
  Arrive(Second(3));
  target_.history.Inherit(early, page);
  EXPECT_EQ(target_.At("a", Second(1)), "later");
  Copy(Second(2));
  EXPECT_EQ(target_.At("a", Second(1)), "old");
}

TEST_F(CopyingAheadTest, DoesNotHideWhatTheFormerOwnerHasMissed) {
  source_.history.Miss(Second(10));
  source_.history.TurnOn(Second(11), minutes(5));
  Arrive(Second(30));
  Copy(Second(29));
  EXPECT_EQ(target_.At("a", Second(10)), "unchanged");
  EXPECT_EQ(target_.At("a", Second(9)), "later");
  Copy(Second(29));
  EXPECT_EQ(target_.At("a", Second(9)), "refused");
}

TEST_F(CopyingAheadTest, CopiesNothingIfOnlyTransactionsAreInUse) {
  source_.history.TurnOn(1, kTransactionLifetime);
  source_.Record("a", Second(2), "old");
  EXPECT_EQ(Copy(Second(2)), 0);
  Arrive(Second(3));
  EXPECT_EQ(Copy(Second(2)), 0);
  EXPECT_EQ(target_.At("a", Second(1)), "later");
  EXPECT_EQ(Copy(Second(2)), 1);
  EXPECT_EQ(target_.At("a", Second(1)), "old");
}

TEST(HistoryTest, AReplicaGetsWhatItHasSkippedFromAPeer) {
  Owner peer(4000), as_new(4000), replica(4000, nullptr, /*asks_peers=*/true);
  for (Owner* owner : {&peer, &as_new}) owner->history.TurnOn(1, minutes(5));
  peer.history.Miss(Second(1));
  for (int at = 2; at < 50; ++at) peer.Record(StrCat(at % 7), Second(at), StrCat("before ", at), "k");
  peer.history.NoteArrival(CollectionId(2), KeyRange(), Second(20), std::nullopt);
  peer.history.NoteRecorded(Position(48));
  as_new.history.Begin(Position(48), Second(49));
  replica.history.Begin(Position(40), Second(41));
  for (int at = 42; at < 50; ++at) replica.Record(StrCat(at % 7), Second(at), StrCat("before ", at));

  EXPECT_EQ(replica.At("3", Second(5)), "later");
  ASSERT_TRUE(replica.history.WantedOfPeers());
  const std::array<History::AskPeer, 3> peers = {
      [](const auto&) { return absl::UnavailableError("away"); },
      [&](const auto& request) { return as_new.history.ExportToPeer(request); },
      [&](const auto& request) { return peer.history.ExportToPeer(request); }};
  replica.history.FillGap(peers);
  for (int at = 2; at < 50; ++at) EXPECT_EQ(replica.At(StrCat(at % 7), Second(at - 1)), StrCat("before ", at));
  EXPECT_EQ(replica.At("2", Second(1) - 1), "refused");
  EXPECT_FALSE(replica.history.FirstAfter(CollectionId(2), {"k", "a"}, Second(19), Reach::kDisk).ok());
}

// A process with a real store.
class KeptHistoryTest : public ::testing::Test {
 protected:
  KeptHistoryTest() { Start(); }

  void Start() {
    storage::StoreOptions options;
    options.directory = directory_ / StrCat(starts_);
    store_ = storage::Store::Open(options).value();
    owner_.emplace(History::kUsualBytes, store_.get());
    const Position applied = store_->AppliedPosition();
    owner_->history.Begin(applied, Second(static_cast<int>(applied.value())));
  }
  // The entry has this position, at this second.
  void Apply(int at) {
    owner_->Record("a", Second(at), StrCat("before ", at));
    owner_->history.NoteRecorded(Position(static_cast<uint64_t>(at)));
    ASSERT_TRUE(store_->NewBatch()->Commit(Position(static_cast<uint64_t>(at))).ok());
  }
  // The next process gets the files as they are now.
  void KillAndStart() {
    std::filesystem::copy(directory_ / StrCat(starts_), directory_ / StrCat(starts_ + 1),
                          std::filesystem::copy_options::recursive);
    ++starts_;
    StopAndStart();
  }
  void StopAndStart() {
    owner_.reset();
    store_.reset();
    Start();
  }
  std::vector<std::filesystem::path> Tables() const {
    std::vector<std::filesystem::path> tables;
    for (const auto& entry : std::filesystem::directory_iterator(directory_ / StrCat(starts_))) {
      if (entry.path().filename().string().starts_with("scratch-")) tables.push_back(entry.path());
    }
    return tables;
  }

  TempDirectory directory_{"history"};
  int starts_ = 0;
  std::unique_ptr<storage::Store> store_;
  std::optional<Owner> owner_;
};

TEST_F(KeptHistoryTest, HasAllChangesThatTheLogDoesNotBringAgain) {
  owner_->history.TurnOn(1, minutes(5));
  owner_->history.NoteArrival(CollectionId(2), KeyRange(), Second(1), std::nullopt);
  for (int at = 1; at <= 3; ++at) Apply(at);
  ASSERT_TRUE(store_->MakeDurable().ok());
  Apply(4);
  KillAndStart();
  ASSERT_EQ(store_->AppliedPosition(), Position(3));
  for (int at = 4; at <= 5; ++at) Apply(at);
  StopAndStart();
  ASSERT_EQ(store_->AppliedPosition(), Position(5));
  for (int at = 1; at <= 5; ++at) EXPECT_EQ(owner_->At("a", Second(at - 1)), StrCat("before ", at));
  EXPECT_FALSE(owner_->history.FirstAfter(CollectionId(2), {"k", "a"}, 1, Reach::kDisk).ok());
}

TEST_F(KeptHistoryTest, DoesNotTrustATableThatIsOlderThanTheStore) {
  owner_->history.TurnOn(1, minutes(5));
  Apply(1);
  owner_.reset();
  ASSERT_TRUE(store_->NewBatch()->Commit(Position(2)).ok());
  StopAndStart();
  EXPECT_EQ(owner_->At("a", Second(1)), "refused");
  EXPECT_EQ(owner_->At("a", Second(2)), "unchanged");
}

TEST_F(KeptHistoryTest, StartsWithoutADamagedTable) {
  owner_->history.TurnOn(1, minutes(5));
  Apply(1);
  owner_.reset();
  std::filesystem::resize_file(Tables().at(0) / "CURRENT", 3);
  StopAndStart();
  EXPECT_EQ(owner_->At("a", 0), "refused");
  EXPECT_TRUE(Tables().empty());
}

TEST_F(KeptHistoryTest, UsesTheDiskOnlyWhileSnapshotsAreInUse) {
  owner_->history.TurnOn(1, kTransactionLifetime);
  Apply(1);
  ASSERT_TRUE(store_->MakeDurable().ok());
  owner_->history.Tidy(Second(1));
  StopAndStart();
  EXPECT_TRUE(Tables().empty());

  owner_->history.TurnOn(Second(2), minutes(5));
  Apply(2);
  ASSERT_TRUE(store_->MakeDurable().ok());
  owner_->history.Tidy(HybridSpan(std::chrono::hours(1)));
  KillAndStart();
  EXPECT_EQ(owner_->At("a", Second(1)), "refused");
  EXPECT_EQ(Tables().size(), 1);
  owner_->history.Tidy(HybridSpan(std::chrono::hours(26)));
  EXPECT_TRUE(Tables().empty());
}

}  // namespace
}  // namespace terrane::shard
