#include "tools/relational/log_decoder.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <zlib.h>

#include <filesystem>
#include <map>

#include "common/base/random.h"
#include "common/base/status.h"

namespace terrane::relational {
namespace {

constexpr size_t kMagicOfLog = 4;

// The file may be compressed.
std::string BytesOfLog(const std::filesystem::path& path) {
  gzFile file = gzopen(path.c_str(), "rb");
  std::string bytes, block(1 << 16, '\0');
  for (int size = 0; (size = gzread(file, block.data(), block.size())) > 0;) bytes.append(block, 0, size);
  gzclose(file);
  return bytes;
}

// Takes the last column of each row for an INT, and tries all other kinds on every cell.
struct LastColumns : LogListener {
  std::vector<std::string> changes, unreadable;

  void OnTransaction(const LogPosition& /*start*/) override {}
  bool Wants(const TableName& /*table*/) const override { return true; }
  void OnRow(const LogTable& table, const LogImage* before, const LogImage* after) override {
    changes.push_back(StrCat(Describe(table, before), ">", Describe(table, after)));
  }
  void OnUnreadableRows(const TableName& /*table*/, std::string_view why) override { unreadable.emplace_back(why); }
  void OnStatement(std::string_view /*database*/, std::string_view /*sql*/) override {}
  void OnOnePhaseCommit() override {}

  static std::string Describe(const LogTable& table, const LogImage* image) {
    std::string last;
    for (size_t i = 0; image != nullptr && i < image->size(); ++i) {
      if (!(*image)[i].present || (*image)[i].null) continue;
      for (int kind = static_cast<int>(Kind::kUnknown); kind >= 0; --kind)
        last = CellOfLog({.kind = static_cast<Kind>(kind)}, table.columns[i], (*image)[i].bytes).value_or("");
    }
    return last;
  }

  absl::Status ReadAll(std::string_view log) {
    LogDecoder decoder;
    for (log.remove_prefix(kMagicOfLog); !log.empty();) {
      LogBytes header(log);
      header.Take(9);
      const std::string_view event = log.substr(0, header.Little(4));
      TERRANE_RETURN_IF_ERROR(decoder.Read(event, *this));
      log.remove_prefix(event.size());
    }
    return absl::OkStatus();
  }
};

// tests/fixtures/mysql-log/README.md has the statements.
std::string FixtureOfLog() {
  return BytesOfLog(TERRANE_SOURCE_DIR "/tests/fixtures/mysql-log/binlog.000001");
}

TEST(LogDecoderTest, ReadsPlainAndCompressedTransactionsOfMysql) {
  LastColumns reader;
  ASSERT_EQ(reader.ReadAll(FixtureOfLog()), absl::OkStatus());
  EXPECT_THAT(reader.changes, testing::ElementsAre(">-1", ">2", "-1>-10", "2>20", "-10>", "20>"));
  EXPECT_THAT(reader.unreadable, testing::ElementsAre(testing::HasSubstr("PARTIAL_JSON")));
}

TEST(LogDecoderTest, SurvivesDamagedLogs) {
  const std::string log = FixtureOfLog();
  ASSERT_GT(log.size(), kMagicOfLog);
  Random random(1);
  int refused = 0;
  for (int i = 0; i < 20'000; ++i) {
    std::string damaged = log;
    damaged[random.Below(log.size())] = static_cast<char>(random.Next());
    LastColumns reader;
    refused += absl::IsDataLoss(reader.ReadAll(damaged)) || reader.unreadable.size() > 1 ? 1 : 0;
  }
  EXPECT_GT(refused, 1000);
}

// By the name of the file. An undamaged log may be refused only if it reports a gap, or is of no released server.
std::map<std::string, std::vector<std::string>> ChangesOfLogsIn(const std::filesystem::path& folder) {
  std::map<std::string, std::vector<std::string>> changes;
  for (const auto& entry : std::filesystem::directory_iterator(folder)) {
    const std::string log = BytesOfLog(entry.path());
    if (!log.starts_with("\376bin")) continue;
    LastColumns reader;
    EXPECT_THAT(reader.ReadAll(log).ToString(),
                testing::MatchesRegex("OK|DATA_LOSS: .*(INCIDENT_EVENT|preview of MySQL 5.2).*"))
        << entry.path();
    changes[entry.path().filename()] = reader.changes;
  }
  return changes;
}

// TERRANE_MYSQL_LOGS names a folder with more logs, of any server.
TEST(LogDecoderTest, ReadsOrRefusesOtherLogs) {
  const std::filesystem::path fixtures = TERRANE_SOURCE_DIR "/tests/fixtures/mysql-log";
  auto changes = ChangesOfLogsIn(fixtures);
  for (const char* name : {"mariadb.000001", "mariadb-compressed.000002"}) {
    EXPECT_THAT(changes[name], testing::ElementsAre(">-1", ">2", "-1>-10", "2>20", "-10>", "20>")) << name;
    std::string damaged = BytesOfLog(fixtures / name);
    damaged.at(damaged.size() / 2) ^= 1;
    EXPECT_TRUE(absl::IsDataLoss(LastColumns().ReadAll(damaged))) << name;
  }
  if (const char* const folder = std::getenv("TERRANE_MYSQL_LOGS")) {
    EXPECT_THAT(ChangesOfLogsIn(folder),
                testing::Contains(testing::Pair(testing::_, testing::Not(testing::IsEmpty()))));
  }
}

}  // namespace
}  // namespace terrane::relational
