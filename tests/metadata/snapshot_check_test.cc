#include "metadata/state/snapshot_check.h"

#include <gtest/gtest.h>

#include <atomic>

#include "metadata/state/snapshot_file.h"
#include "support/await.h"
#include "support/temp_directory.h"

namespace terrane::metadata {
namespace {

TEST(SnapshotCheckTest, WritesADamagedSnapshotAgain) {
  const TempDirectory directory("snapshot");
  const std::filesystem::path file = directory / std::string(kSnapshotFileName);
  ASSERT_TRUE(WriteSnapshotFile(file, {}).ok());
  std::filesystem::resize_file(file, std::filesystem::file_size(file) - 1);
  std::atomic<int> rewrites = 0;
  const auto rewrite = [&] {
    ++rewrites;
    EXPECT_TRUE(WriteSnapshotFile(file, {}).ok());
  };
  const std::jthread check = CheckSnapshotInBackground(file.parent_path(), rewrite, std::chrono::milliseconds(1));
  EXPECT_TRUE(terrane::testing::Await([&] { return ReadSnapshotFile(file).ok(); }));
  EXPECT_EQ(rewrites, 1);
}

}  // namespace
}  // namespace terrane::metadata
