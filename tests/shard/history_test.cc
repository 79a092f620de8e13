#include "shard/state/history.h"

#include <gtest/gtest.h>

#include "common/hybrid_clock.h"
#include "common/random.h"
#include "common/strings.h"
#include "rpc/status.h"

namespace terrane::shard {
namespace {

constexpr CopyId kHistoryCopy{1};

TEST(HistoryTest, GivesTheRightVersionOrAnErrorWithinItsMemory) {
  constexpr size_t kMostBytes = 20'000;
  Random random(1);
  History history(kMostBytes);
  history.TurnOn(1);
  std::vector<std::map<std::string, std::string>> states(1);  // by time
  int old_versions = 0;
  int errors = 0;
  for (uint64_t now = 1; now < 3000; ++now) {
    auto state = states.back();
    for (int changes = 0; changes < 2; ++changes) {
      const std::string id = StrCat(random.Below(12));
      history.Record(kHistoryCopy, {"k", id}, now, state[id].empty() ? std::nullopt : std::optional(state[id]));
      state[id] = random.Below(4) == 0 ? "" : StrCat(now, std::string(random.Below(600), 'x'));
    }
    states.push_back(state);
    ASSERT_LE(history.bytes(), kMostBytes);

    const uint64_t time = now - random.Below(std::min<uint64_t>(now, 50));
    const std::string id = StrCat(random.Below(12));
    const auto version = history.At(kHistoryCopy, {"k", id}, time);
    if (!version.ok()) {
      ASSERT_EQ(rpc::ReasonOf(version.status()), terrane::v1::ErrorDetail::SNAPSHOT_UNAVAILABLE);
      ++errors;
      continue;
    }
    old_versions += *version ? 1 : 0;
    ASSERT_EQ(!*version ? state[id] : **version == nullptr ? "" : ***version, states[time][id]) << now;
  }
  EXPECT_GT(old_versions, 300);
  EXPECT_GT(errors, 300);
}

TEST(HistoryTest, ATransactionOutlivesTheFoldOfItsChunk) {
  constexpr CopyId kFolded{2};
  History history;
  history.TurnOn(1);
  history.Record(kHistoryCopy, {"a", "1"}, 10, "first");
  history.Record(kHistoryCopy, {"x", "1"}, 11, "of another chunk");
  history.NoteLocalArrival(kFolded, {"a", "b"}, 20, kHistoryCopy);
  history.Record(kFolded, {"a", "1"}, 30, "second");
  EXPECT_EQ(***history.At(kFolded, {"a", "1"}, 5), "first");
  EXPECT_EQ(***history.At(kFolded, {"a", "1"}, 15), "second");
  EXPECT_FALSE(*history.ChangedAfter(kFolded, {"a", "2"}, 5));
  EXPECT_FALSE(*history.ChangedAfter(kFolded, {"x", "1"}, 5));
  std::string visited;
  const auto visit = [&](const DocumentPlace&, const History::Version& old) { visited += *old + " "; };
  ASSERT_TRUE(history.VisitAfter(kFolded, 5, visit).ok());
  EXPECT_EQ(visited, "first second ");
}

TEST(HistoryTest, KnowsWhatHasChangedAfterItHasDroppedTheVersions) {
  History history(10'000);
  history.TurnOn(1);
  history.Record(kHistoryCopy, {"k", "large"}, 5, std::string(20'000, 'x'));
  EXPECT_FALSE(history.At(kHistoryCopy, {"k", "large"}, 4).ok());
  EXPECT_TRUE(history.ChangedAfter(kHistoryCopy, {"k", "large"}, 4).value_or(false));
  EXPECT_FALSE(history.ChangedAfter(kHistoryCopy, {"k", "other"}, 4).value_or(true));
}

TEST(HistoryTest, KeepsNothingWhileNoTransactionReads) {
  History history;
  history.Record(kHistoryCopy, {"k", "a"}, 5, "old");
  EXPECT_EQ(history.bytes(), 0);
  history.TurnOn(9);
  EXPECT_FALSE(history.At(kHistoryCopy, {"k", "a"}, 4).ok());
  EXPECT_TRUE(history.At(kHistoryCopy, {"k", "a"}, 5).ok());
  history.Record(kHistoryCopy, {"k", "a"}, 10, "old");
  EXPECT_GT(history.bytes(), 0);
  const uint64_t later = HybridSpan(std::chrono::minutes(11));
  history.Record(kHistoryCopy, {"k", "a"}, later, "old");
  history.Expire(later);
  EXPECT_EQ(history.bytes(), 0);
}

TEST(HistoryTest, AnswersForTimesBeforeAMoveWhenItHasInheritedTheOldVersions) {
  History former;
  former.TurnOn(1);
  former.Record(kHistoryCopy, {"k", "large"}, 3, std::string(9 << 20, 'x'));
  former.Record(kHistoryCopy, {"k", "a"}, 8, "first", /*commit_time=*/6);
  former.Record(kHistoryCopy, {"z", "of another chunk"}, 9, std::string(9 << 20, 'x'));
  int wishes = 0;
  History history(History::kUsualBytes, [&wishes] { ++wishes; });
  const CopyId copy(2);
  history.TurnOn(1);
  history.NoteArrival(copy, 20, History::Source{"s1", kHistoryCopy, {"", "m"}, Position(7)});
  history.Record(copy, {"k", "a"}, 30, "second");
  EXPECT_TRUE(history.Wanted().empty());
  EXPECT_TRUE(absl::IsUnavailable(history.At(copy, {"k", "a"}, 5).status()));
  ASSERT_EQ(wishes, 1);
  const History::Want want = history.Wanted().at(0);
  history.Inherit(want, former.Export(want.request));
  EXPECT_EQ(**history.At(copy, {"k", "a"}, 5).value(), "first");
  EXPECT_EQ(**history.At(copy, {"k", "a"}, 6).value(), "second");
  EXPECT_FALSE(history.ChangedAfter(copy, {"k", "large"}, 3).value());
  EXPECT_TRUE(absl::IsAborted(history.ChangedAfter(copy, {"k", "large"}, 2).status()));
  history.Expire(UINT64_MAX / 2);
  EXPECT_EQ(history.bytes(), 0);
}

TEST(HistoryTest, RefusesTimesBeforeAMoveWhenTheFormerOwnerDoesNotAnswer) {
  History history(History::kUsualBytes, [] {});
  history.NoteArrival(CopyId(2), 20, History::Source{"s1", kHistoryCopy, {}, Position(7)});
  EXPECT_TRUE(absl::IsUnavailable(history.At(CopyId(2), {"k", "a"}, 5).status()));
  history.Inherit(history.Wanted().at(0), absl::UnavailableError("away"));
  EXPECT_TRUE(absl::IsAborted(history.At(CopyId(2), {"k", "a"}, 5).status()));
}

TEST(HistoryTest, RefusesTimesBeforeARestartOrTheArrivalOfACopy) {
  History history;
  history.Reset(10);
  history.NoteArrival(CopyId(2), 20);
  EXPECT_FALSE(history.ChangedAfter(kHistoryCopy, {"k", "a"}, 9).ok());
  EXPECT_TRUE(history.ChangedAfter(kHistoryCopy, {"k", "a"}, 10).ok());
  EXPECT_FALSE(history.ChangedAfter(CopyId(2), {"k", "a"}, 19).ok());
  EXPECT_TRUE(history.ChangedAfter(CopyId(2), {"k", "a"}, 20).ok());
}

}  // namespace
}  // namespace terrane::shard
