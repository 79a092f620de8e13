// The records of archives, their alarms, and the leases of their runners.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "metadata/backup_leases.h"
#include "metadata/health/last_backup.h"
#include "state_fixture.h"

namespace terrane::metadata {
namespace {

class ContinuousBackupsTest : public StateFixture {
 protected:
  void SetUp() override {
    state_ = State();
    v1::MetadataCommand raise;
    raise.mutable_raise_level()->set_level(kVersion03Level);
    Do(raise);
  }
  Applied Schedule(const std::string& place) {
    v1::MetadataCommand command;
    command.mutable_change_archive()->mutable_schedule()->set_place(place);
    command.mutable_change_archive()->mutable_schedule()->mutable_schedule()->set_every_ms(10'000);
    return Do(command);
  }
  Applied Steer(uint32_t number, v1::JobWish wish) {
    v1::MetadataCommand command;
    command.mutable_change_archive()->mutable_steer()->set_number(number);
    command.mutable_change_archive()->mutable_steer()->set_wish(wish);
    return Do(command);
  }
  void Note(const std::string& place, int64_t until_ms, bool by_schedule) {
    v1::MetadataCommand command;
    v1::ArchiveNote& note = *command.mutable_change_archive()->mutable_note();
    note.set_place(place);
    note.set_archived_ms(until_ms);
    note.mutable_content()->set_until_ms(until_ms);
    note.set_by_schedule(by_schedule);
    Do(command);
  }
  // Returns whether the proxy has the lease of "/a" afterwards.
  bool Renew(uint64_t proxy, int second, bool runs, const std::string& failure = "") {
    v1::LeaseBackupRequest request;
    request.set_runner_id(proxy);
    request.set_is_proxy(true);
    if (runs) {
      v1::LeaseBackupRequest::Work& work = *request.add_work();
      work.set_place("/a");
      work.set_failure(failure);
      work.set_gives_up(!failure.empty());
    }
    return !leases_.Renew(state_.archives(), request, std::chrono::seconds(second)).leases().empty();
  }

  BackupLeases leases_;
};

TEST_F(ContinuousBackupsTest, EachArchiveHasItsOwnAlarmAndHoldsChanges) {
  Schedule("/a");
  Schedule("/b");
  Note("/a", 100'000, true);
  Note("/b", 150'000, true);
  Note("/once", 155'000, false);
  Note("/a", 155'000, false);  // a directory of another machine
  EXPECT_EQ(ArchivedByAll(state_.archives()), 100'000);
  EXPECT_THAT(WarningsAboutBackups(state_, WallTime(160'000)), ::testing::IsEmpty());
  EXPECT_THAT(WarningsAboutBackups(state_, WallTime(160'001)), ::testing::ElementsAre(::testing::HasSubstr("/a")));
  Steer(1, v1::CANCEL_JOB);
  EXPECT_EQ(ArchivedByAll(state_.archives()), 150'000);
  Steer(2, v1::CANCEL_JOB);
  EXPECT_EQ(ArchivedByAll(state_.archives()), 0);
  EXPECT_EQ(state_.archives().size(), 1);
  EXPECT_EQ(LastBackupOf(state_, WallTime(0)).value_or(v1::LastBackup()).place(), "/once");
}

TEST_F(ContinuousBackupsTest, ProxiesHearWhetherThereIsWork) {
  EXPECT_TRUE(Schedule("/a").delta.request_settings().has_backup_schedule());
  EXPECT_TRUE(State::FromProto(state_.ToProto()).value().Routes().request_settings().has_backup_schedule());
  const Applied paused = Steer(1, v1::PAUSE_JOB);
  EXPECT_TRUE(paused.delta.has_request_settings() && !paused.delta.request_settings().has_backup_schedule());
  for (uint32_t number = 2; number <= kMostContinuousBackups; ++number)
    EXPECT_EQ(Schedule(StrCat("/", number)).result.job(), number);
  EXPECT_NE(Schedule("/more").result.code(), 0);
}

TEST_F(ContinuousBackupsTest, OneProxyHasTheLeaseUntilItIsSilentOrGivesUp) {
  Schedule("/a");
  EXPECT_FALSE(Renew(2, 100, false)) << "a new leader waits for the holder";
  EXPECT_TRUE(Renew(1, 101, true));
  EXPECT_FALSE(Renew(2, 105, false));
  EXPECT_TRUE(Renew(2, 106, false));
  EXPECT_FALSE(Renew(1, 107, true));
  EXPECT_FALSE(Renew(2, 107, true, "no keys"));
  EXPECT_FALSE(Renew(2, 108, false));
  EXPECT_TRUE(Renew(1, 108, false));
  const auto failure = [this] {
    return leases_.ConditionOf(state_.archives().at("/a"), std::chrono::seconds(108)).failure;
  };
  EXPECT_THAT(failure(), ::testing::HasSubstr("no keys"));
  Note("/a", 100'000, true);
  EXPECT_EQ(failure(), "");
}

}  // namespace
}  // namespace terrane::metadata
