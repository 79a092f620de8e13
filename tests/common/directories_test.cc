#include "common/base/directories.h"

#include <gmock/gmock.h>

#include <set>
#include <string>
#include <vector>

#include "common/base/status.h"
#include "support/temp_directory.h"

namespace terrane {
namespace {

using ::testing::ElementsAre;

// Says what was done, and can stop before any step, as a process that is killed.
class DirectoriesTest : public ::testing::Test {
 protected:
  DirectoriesTest() {
    calls_.exists = [this](const std::filesystem::path& path) { return there_.contains(path); };
    calls_.make = [this](const std::filesystem::path& path) { return Do("make " + path.string(), path); };
    calls_.sync = [this](const std::filesystem::path& path) { return Do("sync " + path.string(), {}); };
  }
  absl::Status Do(std::string what, const std::filesystem::path& made) {
    if (left_ == 0) return Internal("killed");
    --left_;
    done_.push_back(std::move(what));
    if (!made.empty()) there_.insert(made);
    return absl::OkStatus();
  }

  std::set<std::filesystem::path> there_{"/", "/srv"};
  std::vector<std::string> done_;
  int left_ = 1000;
  DirectoryCalls calls_;
};

TEST_F(DirectoriesTest, SyncsTheParentOfEachNewDirectory) {
  ASSERT_TRUE(MakeDirectories("/srv/a/b/", calls_).ok());
  EXPECT_THAT(done_, ElementsAre("sync /", "make /srv/a", "sync /srv", "make /srv/a/b", "sync /srv/a"));
}

TEST_F(DirectoriesTest, SyncsTheNameOfADirectoryFromAnInterruptedCall) {
  for (int steps = 0; steps < 5; ++steps) {
    there_ = {"/", "/srv"};
    done_.clear();
    left_ = steps;
    EXPECT_FALSE(MakeDirectories("/srv/a/b", calls_).ok());
    left_ = 1000;
    ASSERT_TRUE(MakeDirectories("/srv/a/b", calls_).ok());
    // After the last time that it was made.
    for (const auto& [name, holder] :
         {std::pair("make /srv/a", "sync /srv"), std::pair("make /srv/a/b", "sync /srv/a")}) {
      const auto made = std::find(done_.begin(), done_.end(), name);
      ASSERT_NE(made, done_.end());
      EXPECT_NE(std::find(made, done_.end(), holder), done_.end()) << name << " after " << steps << " steps";
    }
  }
}

TEST_F(DirectoriesTest, AcceptsAnExistingDirectoryWhoseParentCannotBeSynced) {
  calls_.sync = [](const auto&) { return Internal("not on this file system"); };
  EXPECT_TRUE(MakeDirectories("/srv", calls_).ok());
  EXPECT_FALSE(MakeDirectories("/srv/a", calls_).ok());
  EXPECT_THAT(done_, ElementsAre("make /srv/a"));
}

TEST(MachineDirectoriesTest, MakesDirectoriesAndNamesAFileInTheWay) {
  const TempDirectory directory("directories");
  EXPECT_TRUE(MakeDirectories(directory / "a/b/c").ok());
  EXPECT_TRUE(MakeDirectories(directory / "a/b/c/").ok());
  EXPECT_TRUE(std::filesystem::is_directory(directory / "a/b/c"));
  EXPECT_TRUE(SyncDirectory(directory / "a").ok());
  ASSERT_TRUE(std::filesystem::remove(directory / "a/b/c"));
  std::filesystem::create_symlink("nowhere", directory / "a/b/c");
  EXPECT_THAT(MakeDirectories(directory / "a/b/c").ToString(), ::testing::HasSubstr("a/b/c"));
}

}  // namespace
}  // namespace terrane
