// Cursors jump over deleted keys, and never over a live one.
#include "storage/gaps.h"

#include <atomic>
#include <set>
#include <thread>

#include "common/base/random.h"
#include "support.h"

namespace terrane::storage {
namespace {

TEST(GapsTest, AFindingLeavesOutWhatItsSnapshotMayHaveMissed) {
  Gaps gaps;
  const auto learn = [&](Gaps::Moment moment) {
    gaps.Learn({.min = "a", .max = "z", .deleted = "b", .visited = 1 << 20, .moment = moment, .sequence = 5});
  };
  gaps.BeginPut("m");
  learn(gaps.Now());
  gaps.EndPuts();
  EXPECT_EQ(gaps.Jump("a", 9, false), "m");
  EXPECT_EQ(gaps.Jump("z", 9, true), KeyAfter("m"));
  EXPECT_EQ(gaps.Jump("a", 4, false), std::nullopt);

  gaps.BeginIngest();
  const Gaps::Moment during = gaps.Now();
  learn(during);
  gaps.EndIngest();
  learn(during);
  EXPECT_EQ(gaps.Jump("a", 9, false), std::nullopt);

  const Gaps::Moment long_ago = gaps.Now();
  gaps.BeginPut("m");
  for (uint64_t n = 0; n < 100'000; ++n) gaps.BeginPut(Key(n));
  gaps.EndPuts();
  learn(long_ago);
  EXPECT_EQ(gaps.Jump("a", 9, false), std::nullopt);
}

TEST(GapsTest, AnOlderReaderKeepsItsPartOfAGapThatGrows) {
  Gaps gaps;
  gaps.Learn({.min = "a", .max = "m", .deleted = "b", .sequence = 5, .oldest = 5});
  gaps.Learn({.min = "a", .max = "n", .deleted = "m", .sequence = 7, .oldest = 6});
  EXPECT_EQ(gaps.Jump("a", 6, false), "m");
  EXPECT_EQ(gaps.Jump("a", 7, false), "n");
  // Once the parts are joined, a reader that lags so far can use none.
  gaps.Learn({.min = "a", .max = "n", .deleted = "m", .sequence = 1'000'000, .oldest = 6});
  EXPECT_EQ(gaps.Jump("a", 6, false), std::nullopt);
}

TEST_F(StoreTest, ShowsASegmentThatIsIngestedIntoAGap) {
  Open();
  const auto batch = store_->NewBatch();
  for (uint64_t n = 0; n < 1000; ++n) batch->DeleteDocument(kCopy, Key(n), "id");
  ASSERT_OK(batch->Commit(Next()));
  EXPECT_FALSE(View(kCopy)->Documents(kCopy, {})->Valid());
  ASSERT_OK(store_->Ingest(Build(kCopy, 500, 501, "v").files));
  EXPECT_TRUE(View(kCopy)->Documents(kCopy, {})->Valid());
  EXPECT_TRUE(View(kCopy)->Documents(kCopy, {})->Valid());  // with the gap that the read before has found
}

// The parameters: whether it reads the index, and whether backward.
class DeletedKeysTest : public StoreTest, public ::testing::WithParamInterface<std::tuple<bool, bool>> {
 protected:
  using Keys = std::vector<std::string>;

  void SetUp() override {
    options_.write_buffer_bytes = 64 << 20;
    Open();
  }
  static bool indexed() { return std::get<0>(GetParam()); }
  static bool backward() { return std::get<1>(GetParam()); }
  // Small numbers come first in the direction of the test.
  static std::string At(uint64_t n) { return Key(backward() ? 1'000'000 - n : n); }

  void Set(uint64_t from, uint64_t to, bool present) {
    const auto batch = store_->NewBatch();
    for (uint64_t n = from; n < to; ++n) {
      if (present) {
        indexed() ? batch->PutIndexEntry(kCopy, 1, At(n), At(n), "id") : batch->PutDocument(kCopy, At(n), "id", "v");
        live_.insert(At(n));
      } else {
        indexed() ? batch->DeleteIndexEntry(kCopy, 1, At(n), At(n), "id") : batch->DeleteDocument(kCopy, At(n), "id");
        live_.erase(At(n));
      }
    }
    ASSERT_OK(batch->Commit(Next()));
  }

  // An error is the last element.
  static Keys Read(const ReadView& view, size_t limit, const KeyRange& range = {}, const std::string& after = "") {
    const auto collect = [limit](auto& cursor) {
      Keys keys;
      for (; cursor.Valid(); cursor.Next()) {
        keys.emplace_back(cursor.shard_key());
        if (keys.size() == limit) break;
      }
      if (!cursor.status().ok()) keys.emplace_back(MessageOf(cursor.status()));
      return keys;
    };
    if (indexed()) {
      const auto cursor = view.IndexEntries(kCopy, 1, range, backward());
      if (!after.empty()) cursor->SeekAfter(after, after, "id");
      return collect(*cursor);
    }
    const auto cursor = backward() ? view.DocumentsBackward(kCopy, range) : view.DocumentsForQuery(kCopy, range);
    if (!after.empty()) cursor->SeekAfter(after, "id");
    return collect(*cursor);
  }
  // Fails if it has to visit thousands of deleted keys.
  Keys ReadQuickly(size_t limit) { return Read(**store_->View(kCopy, Reach::kMemory), limit); }

  static void Compare(const ReadView& view, const std::set<std::string>& live, Random& random) {
    KeyRange range;
    if (random.OneIn(2)) range.min = At(random.Below(1500));
    if (random.OneIn(2)) range.max = std::max(range.min, At(random.Below(1500)));
    const std::string after = random.OneIn(3) ? At(random.Below(1500)) : "";
    Keys expected;
    for (const std::string& key : live) {
      if (range.Contains(key) && (after.empty() || (backward() ? key < after : key > after))) expected.push_back(key);
    }
    if (backward()) std::ranges::reverse(expected);
    ASSERT_EQ(Read(view, SIZE_MAX, range, after), expected);
  }

  std::set<std::string> live_;
};
INSTANTIATE_TEST_SUITE_P(All, DeletedKeysTest, ::testing::Combine(::testing::Bool(), ::testing::Bool()));

TEST_P(DeletedKeysTest, OnlyTheFirstReadVisitsThem) {
  Set(0, 30'000, true);
  Set(1, 29'999, false);
  EXPECT_EQ(ReadQuickly(3), (Keys{At(0), "not in memory"}));
  EXPECT_EQ(Read(*View(kCopy), 3), (Keys{At(0), At(29'999)}));
  Set(15'000, 15'001, true);
  EXPECT_EQ(ReadQuickly(3), (Keys{At(0), At(15'000), At(29'999)}));
}

TEST_P(DeletedKeysTest, AQueueStaysQuickWhenItRunsEmptyAndFillsAgain) {
  for (uint64_t first = 0; first < 15'000; first += 5000) {
    Set(first, first + 5000, true);
    for (uint64_t job = first; job < first + 5000; job += 10) {
      ASSERT_EQ(ReadQuickly(1), Keys{At(job)});
      Set(job, job + 10, false);
    }
    ASSERT_EQ(ReadQuickly(1), Keys());
  }
}

TEST_P(DeletedKeysTest, EachSnapshotShowsWhatAModelDoes) {
  Random random(41);
  std::vector<std::pair<std::shared_ptr<const ReadView>, std::set<std::string>>> views(4, {View(kCopy), live_});
  for (int step = 0; step < 300; ++step) {
    const uint64_t from = random.Below(1400);
    const bool present = random.OneIn(2);
    Set(from, from + 1 + random.Below(present && !random.OneIn(4) ? 2 : 400), present);
    for (int versions = random.OneIn(30) ? 200 : 0; versions > 0; --versions) Set(from, from + 1, random.OneIn(2));
    if (random.OneIn(40)) ASSERT_OK(store_->MakeDurable());
    if (!indexed() && random.OneIn(40)) {
      const uint64_t key = backward() ? 1'000'000 - from : from;
      ASSERT_OK(store_->Ingest(Build(kCopy, key, key + 1, "v").files));
      live_.insert(Key(key));
    }
    views[random.Below(1 + random.Below(views.size()))] = {View(kCopy), live_};
    for (const auto& [view, live] : views) ASSERT_NO_FATAL_FAILURE(Compare(*view, live, random)) << "step " << step;
  }
}

TEST_P(DeletedKeysTest, ReadersSeeAKeyThatIsPutIntoAGapMeanwhile) {
  // An even position has one key, and the next one deletes it.
  const auto key_at = [](uint64_t position) { return position * 7919 % 1000; };
  Set(0, 1000, false);
  std::atomic<int> reads = 0;
  const auto read = [&](const std::stop_token& stop) {
    for (; !stop.stop_requested(); reads.notify_one()) {
      const auto view = View(kCopy);
      const uint64_t position = view->AppliedPosition().value();
      EXPECT_EQ(Read(*view, 2), position % 2 == 0 ? Keys{At(key_at(position))} : Keys());
      ++reads;
    }
  };
  const std::jthread one(read);
  const std::jthread other(read);
  for (int round = 0; round < 200; ++round) {
    const uint64_t key = key_at(Next().value());
    for (const bool present : {true, false}) {
      Set(key, key + 1, present);
      reads.wait(reads);
    }
  }
}

}  // namespace
}  // namespace terrane::storage
