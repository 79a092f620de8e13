// How much memory there is, and how much of it a store gets.
#include "common/runtime/store_memory.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>

#include "common/base/status.h"
#include "common/runtime/cgroup_limits.h"
#include "support/temp_directory.h"

namespace terrane {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

constexpr uint64_t kMiB = uint64_t{1} << 20;
constexpr uint64_t kGiB = 1024 * kMiB;

class CgroupTest : public ::testing::Test {
 protected:
  void Write(const std::filesystem::path& file, const std::string& text) {
    std::filesystem::create_directories((tree_ / file).parent_path());
    std::ofstream(tree_ / file) << text << "\n";
  }
  std::optional<uint64_t> Limit(std::string_view membership) { return CgroupMemoryLimit(membership, tree_.path()); }

  TempDirectory tree_{"cgroup"};
};

TEST_F(CgroupTest, TakesTheSmallestLimitOfAGroupAndItsParents) {
  Write("system.slice/memory.max", "1073741824");
  Write("system.slice/terrane.service/memory.max", "max");
  Write("system.slice/other.service/memory.max", "4096");
  EXPECT_EQ(Limit("0::/system.slice/terrane.service\n"), kGiB);
  Write("system.slice/terrane.service/memory.max", "536870912");
  EXPECT_EQ(Limit("0::/system.slice/terrane.service\n"), 512 * kMiB);
  Write("system.slice/memory.max", "4194304");
  EXPECT_EQ(Limit("0::/system.slice/terrane.service\n"), 4 * kMiB);
}

TEST_F(CgroupTest, HasNoLimitWithoutFilesOrWithMax) {
  EXPECT_EQ(Limit("0::/user.slice\n"), std::nullopt);
  Write("user.slice/memory.max", "max");
  EXPECT_EQ(Limit("0::/user.slice\n"), std::nullopt);
  EXPECT_EQ(Limit(""), std::nullopt);
  EXPECT_EQ(Limit("nonsense"), std::nullopt);
}

// A container sees its own group as the root, but may be told its path on the host.
TEST_F(CgroupTest, FindsTheLimitOfAContainerAtTheRoot) {
  Write("memory.max", "2147483648");
  EXPECT_EQ(Limit("0::/\n"), 2 * kGiB);
  EXPECT_EQ(Limit("0::/docker/4f0c\n"), 2 * kGiB);
  Write("other/memory.max", "4096");
  EXPECT_EQ(Limit("0::/../other\n"), 2 * kGiB);
}

TEST_F(CgroupTest, CountsTheLimitFromWhichTheKernelSlowsDown) {
  Write("app/memory.max", "max");
  Write("app/memory.high", "1073741824");
  EXPECT_EQ(Limit("0::/app\n"), kGiB);
}

TEST_F(CgroupTest, RoundsAQuotaUpToCores) {
  Write("pods/cpu.max", "250000 100000");
  Write("pods/one/cpu.max", "max 100000");
  EXPECT_EQ(CgroupCoreLimit("0::/pods/one\n", tree_.path()), 3U);
  EXPECT_EQ(CgroupCoreLimit("0::/other\n", tree_.path()), std::nullopt);
  Write("cpu/docker/cpu.cfs_quota_us", "50000");
  Write("cpu/docker/cpu.cfs_period_us", "100000");
  Write("cpu/cpu.cfs_quota_us", "-1");
  Write("cpu/cpu.cfs_period_us", "100000");
  EXPECT_EQ(CgroupCoreLimit("3:cpu,cpuacct:/docker\n", tree_.path()), 1U);
  EXPECT_EQ(CgroupCoreLimit("3:cpu,cpuacct:/\n", tree_.path()), std::nullopt);
}

TEST_F(CgroupTest, ReadsVersion1) {
  Write("memory/docker/memory.limit_in_bytes", "268435456");
  Write("memory/docker/4f0c/memory.limit_in_bytes", "9223372036854771712");
  Write("memory/memory.limit_in_bytes", "9223372036854771712");
  EXPECT_EQ(Limit("5:cpu,cpuacct:/docker\n4:memory:/docker/4f0c\n1:name=systemd:/docker\n0::/\n"), 256 * kMiB);
  EXPECT_EQ(Limit("4:memory:/\n"), std::nullopt);
}

TEST(StoreMemoryTest, FollowsTheMachineUnlessTheCgroupHasLess) {
  EXPECT_EQ(SmallerMemory(kGiB, std::nullopt).bytes, kGiB);
  EXPECT_FALSE(SmallerMemory(kGiB, 2 * kGiB).of_cgroup);
  EXPECT_EQ(SmallerMemory(kGiB, kMiB).bytes, kMiB);
  EXPECT_TRUE(SmallerMemory(kGiB, kMiB).of_cgroup);
  EXPECT_GT(MemoryForThisProcess().bytes, 64 * kMiB);
}

TEST(StoreMemoryTest, TakesAThirdOfWhatIsLeftAndLittleOfASmallMachine) {
  EXPECT_EQ(UsualStoreMemory({384 * kMiB + 24 * kGiB}).cache_bytes, 8 * kGiB);
  EXPECT_EQ(UsualStoreMemory({128 * kMiB}).cache_bytes, 32 * kMiB);
  for (const uint64_t memory : {512 * kMiB, kGiB, 2 * kGiB, 4 * kGiB, 64 * kGiB, 1024 * kGiB}) {
    const StoreMemory store = UsualStoreMemory({memory});
    EXPECT_LE(store.cache_bytes + 3 * store.write_buffer_bytes, memory / 2) << memory;
    EXPECT_EQ(store.share_of.bytes, memory);
  }
}

TEST(StoreMemoryTest, WriteBuffersGrowWithTheCache) {
  const auto buffer = [](const std::string& cache) {
    return ParseStoreMemory(cache, {64 * kGiB}).value().write_buffer_bytes;
  };
  EXPECT_EQ(buffer("64MiB"), StoreMemory().write_buffer_bytes);
  EXPECT_EQ(buffer("0"), 4 * kMiB);
  EXPECT_EQ(buffer("16MiB"), 8 * kMiB);
  EXPECT_EQ(buffer("512MiB"), 32 * kMiB);
  EXPECT_EQ(buffer("768MiB"), 48 * kMiB);
  EXPECT_EQ(buffer("32GiB"), 64 * kMiB);
}

TEST(StoreMemoryTest, ReadsSizesAndPercentages) {
  const MachineMemory memory{8 * kGiB, true};
  const StoreMemory size = ParseStoreMemory("2GiB", memory).value();
  EXPECT_EQ(size.cache_bytes, 2 * kGiB);
  EXPECT_EQ(size.share_of.bytes, 0u);
  const StoreMemory share = ParseStoreMemory("12.5%", memory).value();
  EXPECT_EQ(share.cache_bytes, kGiB);
  EXPECT_EQ(share.share_of.bytes, memory.bytes);
  EXPECT_TRUE(share.share_of.of_cgroup);
}

TEST(StoreMemoryTest, RefusesOtherValues) {
  const MachineMemory memory{8 * kGiB};
  for (const char* wrong : {"", "much", "%", "0%", "-5%", "nan%", "x%", "-1", "2GiB%", "2 gigs"}) {
    const absl::Status status = ParseStoreMemory(wrong, memory).status();
    EXPECT_THAT(std::string(status.message()), AllOf(HasSubstr("2GiB"), HasSubstr("25%"))) << wrong;
  }
  for (const char* much : {"81%", "8GiB", "1000%", "inf%", "1000000GiB"}) {
    EXPECT_THAT(std::string(ParseStoreMemory(much, memory).status().message()), HasSubstr("more than 80%")) << much;
  }
}

TEST(StoreMemoryTest, ProcessesShareTheCacheOfOne) {
  const MachineMemory memory{16 * kGiB};
  const uint64_t whole = UsualStoreMemory(memory).cache_bytes;
  const uint64_t part = ParseStoreMemory(ShareOfStoreMemory(memory, 6), memory).value().cache_bytes;
  EXPECT_NEAR(static_cast<double>(part), static_cast<double>(whole) / 6, static_cast<double>(kMiB));
  EXPECT_TRUE(ParseStoreMemory(ShareOfStoreMemory({512 * kMiB}, 100), {512 * kMiB}).ok());
}

}  // namespace
}  // namespace terrane
