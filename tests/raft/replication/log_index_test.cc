// A long log: what a start reads of it, what can be read back, and what a cut keeps.
#include <gtest/gtest.h>

#include <random>

#include "common/base/crc32c.h"
#include "raft/replication/conditions.h"
#include "raft/replication/log_allowance.h"
#include "raft/replication/log_loader.h"
#include "support/fault_file_system.h"

namespace terrane::replication {
namespace {

class LongLogTest : public ::testing::Test {
 protected:
  LongLogTest() { Create(); }

  void Create() {
    log_.reset();
    model_.clear();
    log_ = LogFile::Create(&disk_, "/log", options_, {Term(1), ReplicaId(1)}, {}).value();
  }
  void Append(uint64_t term, std::string data, uint8_t kind = 0, std::optional<size_t> after = std::nullopt) {
    LogBatch batch;
    if (after) {
      model_.resize(*after);
      batch.truncate_to = LogPoint{model_.back().position, model_.back().term};
    }
    model_.push_back({Position(model_.size() + 1), Term(term), kind, std::move(data)});
    batch.entries.push_back({model_.back().position, Term(term), kind, model_.back().data});
    ASSERT_TRUE(log_->Append(batch).ok());
  }
  void Fill(size_t segments) {
    while (log_->segments() < segments) Append(1, std::string(900, 'x'));
  }
  absl::StatusOr<RecoveredLog> Reopen(size_t applied) {
    log_.reset();
    options_.applied = Position(applied);
    RecoveredLog recovered;
    auto log = LogFile::Open(&disk_, "/log", options_, &recovered);
    if (!log.ok()) return log.status();
    log_ = *std::move(log);
    return recovered;
  }
  void ExpectEntriesAfter(Position base) {
    for (size_t next = base.value(); next < model_.size();) {
      const auto entries = ReadEntries(*log_, Position(next + 1), Position(model_.size()));
      ASSERT_TRUE(entries.ok()) << entries.status();
      for (const raft::Entry& entry : *entries) {
        const LogEntry read{entry.index, entry.term, static_cast<uint8_t>(entry.type), std::string(entry.data.view())};
        ASSERT_EQ(read, model_[next++]) << next;
      }
    }
  }
  static std::string Segment(uint64_t id) { return "/log/" + SegmentFileName(id); }

  testing::FaultFileSystem disk_;
  LogFile::Options options_{.segment_bytes = 8 << 10, .incarnation = 5};
  std::unique_ptr<LogFile> log_;
  std::vector<LogEntry> model_;
};

TEST_F(LongLogTest, AStartReadsOnlyTheFirstHeaderAndWhatItMustApply) {
  Fill(40);
  for (uint64_t id = 2; id < 38; ++id) disk_.SetUnreadable(Segment(id));
  const auto recovered = Reopen(model_.size() - 3);
  ASSERT_TRUE(recovered.ok()) << recovered.status();
  EXPECT_EQ(recovered->last().position, Position(model_.size()));
  EXPECT_LE(recovered->entries.front().position, Position(model_.size() - 2));
  EXPECT_TRUE(absl::IsDataLoss(ReadEntries(*log_, Position(50), Position(60)).status()));
}

TEST_F(LongLogTest, AStartKeepsFewEntriesInMemoryAndRewritesADamagedIndex) {
  Fill(40);
  disk_.FlipBit("/log/index", 30);
  const auto recovered = Reopen(0);
  ASSERT_TRUE(recovered.ok()) << recovered.status();
  EXPECT_LT(recovered->entries.size(), model_.size() / 4);
  ExpectEntriesAfter(Position());
  disk_.SetUnreadable(Segment(2));
  EXPECT_TRUE(Reopen(0).ok());
}

TEST_F(LongLogTest, TermsMembersAndEntriesSurviveTruncationsCutsAndPowerCuts) {
  for (uint64_t seed = 1; seed <= 12; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937_64 random(seed);
    Create();
    uint64_t term = 1;
    size_t committed = 1;
    Append(term, "first");
    for (int step = 0; step < 300; ++step) {
      const uint64_t choice = random() % 40;
      const std::string data(random() % 1500, static_cast<char>('a' + step % 26));
      if (choice == 0) committed += random() % (model_.size() - committed + 1);
      if (choice == 1) {
        ASSERT_TRUE(log_->Cut({.durable = Position(committed), .most_segments = 3}).ok());
      }
      if (choice == 2) {
        ASSERT_NO_FATAL_FAILURE(ExpectEntriesAfter(log_->base().position));
        disk_.PowerCut(&random);
        const auto recovered = Reopen(committed);
        ASSERT_TRUE(recovered.ok()) << recovered.status();
        LogOutline expected(recovered->base);
        for (size_t i = recovered->base.position.value(); i < model_.size(); ++i) {
          expected.Add({model_[i].position, model_[i].term, model_[i].kind, model_[i].data});
        }
        ASSERT_EQ(recovered->outline, expected);
      }
      if (choice == 3 || choice == 4) Append(++term, data, 0, committed + random() % (model_.size() - committed + 1));
      Append(term, data, choice == 5 ? kMembersKind : 0);
    }
    ExpectEntriesAfter(log_->base().position);
  }
}

TEST_F(LongLogTest, ACutKeepsWhatAMemberLacksUpToALimit) {
  Fill(40);
  CutWish wish{.durable = Position(model_.size()), .needed = Position(30), .needed_bytes = 1 << 20};
  const Position base = log_->Cut(wish)->position;
  EXPECT_GT(base, Position(20));
  EXPECT_LE(base, Position(30));
  wish.needed_bytes = 10 * options_.segment_bytes;
  ASSERT_TRUE(log_->Cut(wish).ok());
  EXPECT_EQ(log_->segments(), 10U);
  // A full disk does not cut beyond the durable state.
  EXPECT_EQ(log_->Cut({.durable = log_->base().position}).value(), log_->base());
  EXPECT_EQ(log_->segments(), 10U);
}

TEST_F(LongLogTest, SixteenLongNamesFitIntoAHeaderWhereverThePowerFails) {
  const std::string members(size_t{16} * 300, 'm');
  std::mt19937_64 random(3);
  bool whole = false;
  for (int n = 1; !whole; ++n) {
    Create();
    Append(1, "first");
    std::atomic<int> left = n;
    disk_.SetSyncHook([&](const auto&) {
      if (--left == 0) disk_.PowerOff(&random);
    });
    whole = log_->Reset({Position(9), Term(2)}, members).ok();
    log_.reset();
    disk_.SetSyncHook(nullptr);
    disk_.PowerOn();
    const auto recovered = Reopen(0);
    ASSERT_TRUE(recovered.ok()) << n << ": " << recovered.status();
    EXPECT_EQ(recovered->base_configuration, recovered->base.position == Position(9) ? members : "");
    EXPECT_TRUE(!whole || recovered->base.position == Position(9));
  }
  disk_.FlipBit(Segment(2), 2000);
  EXPECT_TRUE(absl::IsDataLoss(Reopen(0).status()));
}

// These bytes are on users' disks.
TEST(LogFormatTest, OnlyALongListOfMembersNeedsFormat2) {
  SegmentHeader header{.segment = 2, .incarnation = 5, .configuration = std::string(400, 'm'), .segment_bytes = 8192};
  EXPECT_EQ(EncodeSegmentHeader(header)[8], 1);
  header.configuration += 'm';
  const std::string encoded = EncodeSegmentHeader(header);
  EXPECT_EQ(encoded[8], 2);
  EXPECT_EQ(encoded.substr(88, 4), std::string("\x91\x01\0\0", 4));
  const uint32_t crc = Crc32c(header.configuration);
  EXPECT_EQ(encoded.substr(92, 4), std::string(reinterpret_cast<const char*>(&crc), 4));
  EXPECT_EQ(encoded.substr(512), header.configuration + std::string(111, '\0'));
  EXPECT_EQ(DecodeSegmentHeader(encoded).value(), header);
}

TEST(LogAllowanceTest, IsAShareOfTheDiskAndGivesWay) {
  EXPECT_EQ(LogAllowance(0, 10, {.total_bytes = 2000, .free_bytes = 600}, 1), 200U);
  EXPECT_EQ(LogAllowance(50, 10, {.total_bytes = 2000, .free_bytes = 600}, 1), 50U);
  EXPECT_EQ(LogAllowance(0, 150, {.total_bytes = 2000, .free_bytes = 81}, 1), 130U);
  EXPECT_EQ(LogAllowance(0, 10, {.total_bytes = 2000, .free_bytes = 5}, 1), 0U);
}

TEST(CommitTimesTest, KnowsTheLagOfADayWithinATenth) {
  CommitTimes times;
  constexpr int64_t kDay = 86'400;
  for (int64_t second = 1; second <= kDay; ++second) times.Note(Position(second), std::chrono::seconds(second));
  for (const int64_t behind : {0, 2, 100, 3'600, 80'000}) {
    const auto lag = times.Lag(Position(kDay - behind), std::chrono::seconds(kDay + 1));
    EXPECT_NEAR(static_cast<double>(lag.count()), 1000.0 * static_cast<double>(behind),
                130.0 * static_cast<double>(behind));
  }
}

}  // namespace
}  // namespace terrane::replication
