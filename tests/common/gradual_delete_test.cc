#include "common/runtime/gradual_delete.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <thread>

namespace terrane {
namespace {

TEST(GradualDeleteTest, ShrinksOnlyFilesThatNobodyCanRead) {
  constexpr off_t kSize = off_t{3} << 20;
  const std::string prefix = ::testing::TempDir() + "gradual-" + std::to_string(getpid());
  if (std::filesystem::space(::testing::TempDir()).available < uintmax_t{5} << 30)
    GTEST_SKIP() << "needs 5 GiB of room";
  const auto make = [&](const char* name, int flags) {
    std::ofstream(prefix + name) << std::string(kSize, 'x');
    return open((prefix + name).c_str(), flags | O_CLOEXEC);
  };
  const auto size = [](int file) {
    struct stat about {};
    return fstat(file, &about) == 0 ? about.st_size : -1;
  };
  // A descriptor with O_PATH is no reader.
  const int read = make("read", O_RDONLY), linked = make("linked", O_PATH), unused = make("unused", O_PATH);
  std::filesystem::create_hard_link(prefix + "linked", prefix + "link");
  for (const char* name : {"read", "linked", "unused"}) {
    const GradualDelete gradual((prefix + name).c_str());
    ASSERT_TRUE(std::filesystem::remove(prefix + name));
  }
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  while (size(unused) != 0 && std::chrono::steady_clock::now() < deadline) std::this_thread::yield();
  EXPECT_EQ(size(unused), 0);
  EXPECT_EQ(size(read), kSize);
  EXPECT_EQ(size(linked), kSize);
  std::filesystem::remove(prefix + "link");
  for (const int file : {read, linked, unused}) close(file);
}

}  // namespace
}  // namespace terrane
