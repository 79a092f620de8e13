// What a store makes of the errors of its disk: what cannot be read is damage, what cannot be written is the end.
#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>

#include "common/runtime/disk_faults.h"
#include "common/runtime/process.h"
#include "support.h"
#include "support/await.h"

namespace terrane::storage {
namespace {

using ::testing::HasSubstr;

class DiskErrorsTest : public StoreTest {
 protected:
  DiskErrorsTest() { options_.faults = MakeDiskFaultStoreDisk(*DiskFaults::Create({}, rules_)); }
  ~DiskErrorsTest() override { SetRules(""); }
  void SetRules(std::string_view rules) const { EXPECT_TRUE(WriteFileAtomically(rules_, rules).ok()); }

  const std::filesystem::path rules_ = directory_ / "rules";
};

// What the disk says of a bad sector. Peers have what stood there, and are asked as for other content.
TEST_F(DiskErrorsTest, T33_ReportsAnUnreadableSectorAsDamage) {
  std::atomic<int> asked{0};
  std::atomic<bool> take{false};
  options_.on_damage = [&](const absl::Status& why) {
    EXPECT_EQ(why.code(), absl::StatusCode::kDataLoss) << why;
    // RocksDB's background work may meet the bad sector as well. If that damage were taken over, no reader would ask.
    if (why.message().find("reading documents") == std::string_view::npos) return false;
    ++asked;
    return take.load();
  };
  ASSERT_NO_FATAL_FAILURE(Open());
  Put(kCopy, 0, 200, "some text");
  ASSERT_NO_FATAL_FAILURE(Open());  // the document is in a table now
  ASSERT_TRUE(View(kCopy)->GetDocument(kCopy, Key(500), "id").ok()) << "nothing is wrong yet";
  SetRules("read sst fail\n");
  // Nobody takes it over: the store serves what it can read.
  const absl::Status alone = View(kCopy)->GetDocument(kCopy, Key(1), "id").status();
  EXPECT_EQ(alone.code(), absl::StatusCode::kDataLoss) << alone;
  EXPECT_EQ(asked, 1);

  take = true;
  const absl::Status taken = View(kCopy)->GetDocument(kCopy, Key(1), "id").status();
  EXPECT_EQ(taken.code(), absl::StatusCode::kDataLoss) << taken;
  EXPECT_EQ(asked, 2);
  auto batch = store_->NewBatch();
  batch->PutDocument(kCopy, Key(1001), "id", "lost");
  EXPECT_EQ(batch->Commit(Next()).code(), absl::StatusCode::kDataLoss);
}

// Whichever file it is in. Nothing is changed: what can be read again later is there.
TEST_F(DiskErrorsTest, ReportsAnUnreadableSectorAtStartWithItsFile) {
  ASSERT_NO_FATAL_FAILURE(Open());
  Put(kCopy, 0, 200, "some text");
  ASSERT_NO_FATAL_FAILURE(Open());
  Put(kCopy, 200, 300, "some text");
  store_.reset();
  for (const std::string files : {"wal", "sst", "manifest", "other"}) {
    SCOPED_TRACE(files);
    SetRules(StrCat("read ", files, " fail\n"));
    const absl::Status refused = Store::Open(options_).status();
    EXPECT_EQ(refused.code(), absl::StatusCode::kDataLoss) << refused;
    EXPECT_THAT(refused.ToString(), HasSubstr(options_.directory.string()));
  }
  SetRules("");
  ASSERT_NO_FATAL_FAILURE(Open());
  EXPECT_EQ(Count(kCopy), 300);
}

TEST_F(DiskErrorsTest, ReportsAnUnreadableSectorFoundByBackgroundWork) {
  const std::filesystem::path prepared = directory_ / "prepared";
  // Each clean end adds a table to level 0. A fourth one is added below, and then RocksDB merges them.
  for (int i = 0; i < 3; ++i) {
    ASSERT_NO_FATAL_FAILURE(Open());
    Put(kCopy, 0, 200, StrCat("text ", i, " "));
  }
  store_.reset();
  std::filesystem::rename(options_.directory, prepared);
  int met_by_background_work = 0;
  // The first reads are those of the start. Which one is the first of the background work depends on the threads.
  for (int n = 1; n <= 40 || (met_by_background_work == 0 && n <= 400); ++n) {
    SCOPED_TRACE(n);
    std::filesystem::copy(prepared, options_.directory, std::filesystem::copy_options::recursive);
    std::atomic<int> asked{0};
    options_.on_damage = [&](const absl::Status& why) {
      EXPECT_EQ(why.code(), absl::StatusCode::kDataLoss) << why;
      return ++asked > 0;
    };
    SetRules(StrCat("read sst from ", n, " fail\n"));
    auto store = Store::Open(options_);
    if (store.ok()) {
      const auto batch = (*store)->NewBatch();
      for (uint64_t k = 0; k < 200; ++k) batch->PutDocument(kCopy, Key(k), "id", "text 3");
      if (batch->Commit(Position(4)).ok()) (*store)->MakeDurable().status().IgnoreError();
      ASSERT_TRUE(testing::Await([&] { return asked > 0 || (*store)->Statistics().level0_files < 4; }));
      met_by_background_work += asked > 0 ? 1 : 0;
      store->reset();
    } else {
      EXPECT_EQ(store.status().code(), absl::StatusCode::kDataLoss) << store.status();
    }
    EXPECT_TRUE(fatal_.ok()) << fatal_;
    std::filesystem::remove_all(options_.directory);
  }
  EXPECT_GT(met_by_background_work, 0);
}

// RocksDB has no code for a held lock, and its messages name paths.
TEST_F(DiskErrorsTest, ReportsALockOnlyIfItIsHeld) {
  options_.directory = directory_ / "blockstorage/While lock file/data";
  ASSERT_NO_FATAL_FAILURE(Open());
  EXPECT_EQ(Store::Open(options_).status().code(), absl::StatusCode::kFailedPrecondition) << "by this process";
  store_.reset();

  int ready[2];
  ASSERT_EQ(pipe(ready), 0);
  const std::string lock = (options_.directory / "db-1/LOCK").string();
  const pid_t other = fork();
  if (other == 0) {
    const int fd = open(lock.c_str(), O_RDWR);
    struct flock whole {};
    whole.l_type = F_WRLCK;
    const char held = fcntl(fd, F_SETLK, &whole) == 0 ? 'y' : 'n';
    if (write(ready[1], &held, 1) == 1) pause();
    _exit(0);
  }
  char held = 'n';
  ASSERT_EQ(read(ready[0], &held, 1), 1);
  EXPECT_EQ(held, 'y');
  EXPECT_EQ(Store::Open(options_).status().code(), absl::StatusCode::kFailedPrecondition) << "by another process";
  kill(other, SIGKILL);
  waitpid(other, nullptr, 0);
  close(ready[0]);
  close(ready[1]);

  SetRules("write manifest fail\n");
  const absl::Status failed = Store::Open(options_).status();
  EXPECT_EQ(failed.code(), absl::StatusCode::kInternal) << failed;
}

// A disk that fails is no damage.
TEST_F(DiskErrorsTest, DoesNotReportAFailedWriteAsDamage) {
  int asked = 0;
  options_.on_damage = [&](const absl::Status&) { return ++asked > 0; };
  const std::shared_ptr<FaultInjection> faults = FaultInjection::Create();
  options_.faults = faults;
  ASSERT_NO_FATAL_FAILURE(Open());
  faults->FailWrites();
  auto batch = store_->NewBatch();
  batch->PutDocument(kCopy, Key(1), "id", "lost");
  ASSERT_OK(batch->Commit(Next()));
  EXPECT_FALSE(store_->MakeDurable().ok());
  EXPECT_EQ(asked, 0);
  EXPECT_FALSE(fatal_.ok());
}

}  // namespace
}  // namespace terrane::storage
