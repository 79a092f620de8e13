#include "storage/table_files.h"

#include "storage/support.h"

namespace terrane::storage {
namespace {

class TableFilesTest : public StoreTest {
 protected:
  void SetUp() override {
    ASSERT_NO_FATAL_FAILURE(Open());
    Put(kCopy, 0, 20'000, "some text ");
    ASSERT_OK(store_->MakeDurable());
    ASSERT_OK(store_->Compact({}));  // otherwise RocksDB rewrites the file during the test
    file_ = std::ranges::max(store_->Tables().List(), {}, &LiveFile::bytes);
  }
  absl::Status Check() {
    return store_->Tables().Check(file_, [](uint64_t) { return true; });
  }
  void Flip(uint64_t at) const {
    std::fstream file(file_.path, std::ios::in | std::ios::out | std::ios::binary);
    file.seekg(static_cast<std::streamoff>(at));
    const int byte = file.get();
    file.seekp(static_cast<std::streamoff>(at));
    file.put(static_cast<char>(byte ^ 0x10));
  }

  LiveFile file_;
};

TEST_F(TableFilesTest, FindsAFlippedBitInEachPartOfAFileThatIsCached) {
  EXPECT_EQ(Get(kCopy, 0), "some text 0");
  constexpr uint64_t kFooter = 53;  // it has padding, and no checksum
  std::vector<uint64_t> places = {file_.bytes - 1};
  for (uint64_t back = kFooter + 1; back < file_.bytes; back += back / 3) places.push_back(file_.bytes - back);
  places.push_back(0);
  for (const uint64_t at : places) {
    Flip(at);
    EXPECT_TRUE(absl::IsDataLoss(Check())) << at << " of " << file_.bytes;
    Flip(at);
  }
  ASSERT_OK(Check());
  ASSERT_OK(fatal_);
}

TEST_F(TableFilesTest, AcceptsIngestedFilesAndPacesAllTheirBytes) {
  ASSERT_OK(store_->Ingest(Build(kNeighbour, 0, 100, "moved").files));
  for (const LiveFile& file : store_->Tables().List()) {
    uint64_t paced = 0;
    ASSERT_OK(store_->Tables().Check(file, [&](uint64_t bytes) { return (paced += bytes) > 0; }));
    EXPECT_GE(paced, file.bytes);
  }
}

TEST_F(TableFilesTest, NeitherAStopNorARemovedFileIsDamage) {
  for (int reads = 0; reads < 2; ++reads) {
    int left = reads;
    EXPECT_TRUE(absl::IsCancelled(store_->Tables().Check(file_, [&](uint64_t) { return left-- > 0; })));
  }
  const absl::Status status = store_->Tables().Check(file_, [&](uint64_t) {
    std::filesystem::remove(file_.path);
    return true;
  });
  EXPECT_TRUE(absl::IsNotFound(status)) << status;
}

TEST_F(TableFilesTest, DoesNotKeepAReplacedDatabase) {
  const TableFiles before = store_->Tables();
  EXPECT_TRUE(before.IsSameDatabase(store_->Tables()));
  std::filesystem::create_directory(directory_ / "checkpoint");
  ASSERT_OK(store_->TakeCheckpoint(directory_ / "checkpoint"));
  ASSERT_OK(store_->InstallCheckpoint(directory_ / "checkpoint"));
  EXPECT_FALSE(before.IsSameDatabase(store_->Tables()));
  EXPECT_FALSE(std::filesystem::exists(before.directory()));
  EXPECT_TRUE(absl::IsCancelled(before.Check(file_, [](uint64_t) { return true; })));
}

}  // namespace
}  // namespace terrane::storage
