#include "cluster/access/audit_log.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "common/base/status.h"
#include "common/runtime/process.h"
#include "support/clocks.h"
#include "support/temp_directory.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::access {
namespace {

class AuditLogTest : public ::testing::Test {
 protected:
  // Returns the lines that were written since the last call.
  std::string NewText() {
    const std::string all = ReadWholeFile(directory_ / "audit.log").value_or("");
    return all.substr(std::exchange(seen_, all.size()));
  }
  int64_t NewLines() { return std::ranges::count(NewText(), '\n'); }

  AuditLog::Command Begin(std::string_view user, const std::string& name, Effect effect = Effect::kEachTime) {
    v1::DropCollectionRequest request;
    request.set_name(name);
    request.set_request_id(StrCat(++requests_));
    return log_.Began({user, "10.0.0.1:5"}, "DropCollection", request, effect);
  }
  void Flood(std::string_view user) {
    for (int i = 0; i < 3 * AuditLog::kIdleCommandsAtOnce; ++i) log_.Ended(Begin(user, StrCat(i)), NotFound("none"));
  }

  const TempDirectory directory_{"audit"};
  testing::HandClock clock_;
  AuditLog log_{directory_ / "audit.log", &clock_};
  size_t seen_ = 0;
  int requests_ = 0;
};

TEST_F(AuditLogTest, LimitsIdleCommandsOfEachUser) {
  Flood("ann");
  EXPECT_EQ(NewLines(), 2 * AuditLog::kIdleCommandsAtOnce);
  log_.Ended(Begin("bob", "a"), NotFound("none"));
  EXPECT_EQ(NewLines(), 2);
  clock_.Advance(std::chrono::seconds(1));
  Flood("ann");
  const std::string text = NewText();
  EXPECT_EQ(std::ranges::count(text, '\n'), 2);
  EXPECT_THAT(text, ::testing::HasSubstr(StrCat("\"left_out_before\": ", 2 * AuditLog::kIdleCommandsAtOnce)));
}

TEST_F(AuditLogTest, AnnouncesAnyNumberOfChangesBeforeTheyRun) {
  for (int i = 0; i < 3 * AuditLog::kIdleCommandsAtOnce; ++i) {
    AuditLog::Command command = Begin("ann", "a");
    ASSERT_EQ(NewLines(), 1);
    log_.Ended(std::move(command), absl::OkStatus());
    ASSERT_EQ(NewLines(), 1);
  }
}

TEST_F(AuditLogTest, RecordsWhatMayHaveChangedDuringAFlood) {
  Flood("ann");
  NewText();
  for (const absl::Status& result : {absl::OkStatus(), absl::OkStatus(), Unavailable("no answer")}) {
    log_.Ended(Begin("ann", "a"), result);
    EXPECT_EQ(NewLines(), 2) << result;
  }
  AuditLog::Command half = Begin("ann", "a");
  half.is_partly_done = true;
  log_.Ended(std::move(half), InvalidArgument("the second part is wrong"));
  EXPECT_EQ(NewLines(), 2);
  log_.Ended(Begin("ann", "a", Effect::kNone), absl::OkStatus());
  EXPECT_EQ(NewLines(), 0);
}

TEST_F(AuditLogTest, LeavesOutARepetitionOnlyRightAfterItsLine) {
  const auto lines_of = [this](std::string_view user, const std::string& name) {
    Flood("ann");
    NewText();
    log_.Ended(Begin(user, name, Effect::kOnce), absl::OkStatus());
    return NewLines();
  };
  EXPECT_EQ(lines_of("ann", "a"), 2);
  EXPECT_EQ(lines_of("ann", "a"), 0);
  EXPECT_EQ(lines_of("bob", "b"), 2);
  EXPECT_EQ(lines_of("ann", "a"), 2) << "the other command may have undone it";
  clock_.Advance(std::chrono::seconds(1));
  EXPECT_EQ(lines_of("ann", "a"), 2) << "another proxy may have undone it";
}

TEST_F(AuditLogTest, LimitsLoginsOfEachUserAndHost) {
  for (int port = 0; port < 2 * AuditLog::kLoginsAtOnce; ++port) log_.LoggedIn({"ann", StrCat("10.0.0.1:", port)}, "");
  EXPECT_EQ(NewLines(), AuditLog::kLoginsAtOnce);
  log_.LoggedIn({"ann", "10.0.0.2:1"}, "");
  log_.LoggedIn({"bob", "10.0.0.1:1"}, "");
  EXPECT_EQ(NewLines(), 2);
}

}  // namespace
}  // namespace terrane::access
