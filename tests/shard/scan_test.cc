// Pages of a scan that cover several chunks, and scans on a thread that must not block.
#include <gmock/gmock.h>

#include "shard/shard_fixture.h"

namespace terrane::shard {
namespace {

namespace v1 = terrane::v1;
using ::testing::ElementsAre;

class ScanTest : public ShardFixture {
 protected:
  static constexpr CopyId kCopies[] = {CopyId(10), CopyId(11), CopyId(12)};

  // Three chunks, which begin at "", "m" and "t".
  void SetUp() override {
    ShardFixture::SetUp();
    for (size_t i = 0; i < 3; ++i) {
      v1::ShardEntry entry;
      *entry.mutable_create_chunk() = Create(RangeOf(i), kCopies[i]);
      entry.mutable_create_chunk()->set_shard_key(document::Builder().Append("k", 1).Finish());
      EXPECT_EQ(Propose(std::move(entry)).outcome, Outcome::kApplied);
    }
  }
  static KeyRange RangeOf(size_t chunk) {
    const std::string begins[] = {"", KeyOf("m"), KeyOf("t")};
    return {begins[chunk], chunk == 2 ? std::nullopt : std::optional(begins[chunk + 1])};
  }
  static v1::Route RouteOfChunk(size_t chunk) {
    v1::Route route = RouteTo(kCopies[chunk]);
    *route.mutable_range() = ToProto(RangeOf(chunk));
    return route;
  }
  void InsertKey(std::string_view k) {
    const size_t chunk = k < "m" ? 0 : k < "t" ? 1 : 2;
    EXPECT_TRUE(Insert(StrCat(R"({"_id": 1, "k": ")", k, R"("})"), RouteOfChunk(chunk)).ok());
  }
  // Of the first chunk, and then of the others.
  static v1::ShardScanRequest ScanOfAll() {
    v1::ShardScanRequest request;
    *request.mutable_route() = RouteOfChunk(0);
    *request.add_others() = RouteOfChunk(1);
    *request.add_others() = RouteOfChunk(2);
    return request;
  }
  static std::vector<std::string> Keys(const v1::ShardScanResponse& page) {
    std::vector<std::string> keys;
    for (const std::string& document : page.documents()) {
      keys.emplace_back(document::FindDirect(document, "k")->AsString());
    }
    return keys;
  }
};

TEST_F(ScanTest, APageCoversTheNextChunks) {
  for (const char* const k : {"a", "b", "n", "z"}) InsertKey(k);
  v1::ShardScanResponse page;
  ASSERT_TRUE(Read(&ReadPath::Scan, ScanOfAll(), &page).ok());
  EXPECT_THAT(Keys(page), ElementsAre("a", "b", "n", "z"));
  EXPECT_EQ(page.ranges(0).documents(), 2);
  EXPECT_TRUE(page.ranges(1).done() && page.ranges(2).done());
  EXPECT_TRUE(page.done());
}

TEST_F(ScanTest, APageCanEndWithinANextChunk) {
  for (const char* const k : {"a", "b", "n", "o", "z"}) InsertKey(k);
  v1::ShardScanRequest request = ScanOfAll();
  request.set_skip(1);
  request.set_limit(2);
  v1::ShardScanResponse page;
  ASSERT_TRUE(Read(&ReadPath::Scan, request, &page).ok());
  EXPECT_THAT(Keys(page), ElementsAre("b", "n"));
  EXPECT_EQ(page.skipped(), 1);
  EXPECT_TRUE(page.done());
  EXPECT_FALSE(page.ranges(1).done() || page.ranges(2).done());
  *request.mutable_route() = RouteOfChunk(1);
  request.mutable_others()->DeleteSubrange(0, 1);
  request.set_skip(0);
  request.set_resume(page.ranges(1).resume());
  page.Clear();
  ASSERT_TRUE(Read(&ReadPath::Scan, request, &page).ok());
  EXPECT_THAT(Keys(page), ElementsAre("o", "z"));
}

TEST_F(ScanTest, APageLeavesOutAChunkThatThisShardDoesNotServe) {
  for (const char* const k : {"a", "n", "z"}) InsertKey(k);
  v1::ShardScanRequest request = ScanOfAll();
  request.mutable_others(0)->set_copy_id(99);
  v1::ShardScanResponse page;
  ASSERT_TRUE(Read(&ReadPath::Scan, request, &page).ok());
  EXPECT_THAT(Keys(page), ElementsAre("a", "z"));
  EXPECT_TRUE(page.done() && page.ranges(2).done());
  EXPECT_EQ(page.ranges(1).ByteSizeLong(), 0);
  request.set_skip(2);
  page.Clear();
  ASSERT_TRUE(Read(&ReadPath::Scan, request, &page).ok());
  EXPECT_EQ(page.skipped(), 1) << "the second document is that of the missing chunk";
}

TEST_F(ScanTest, OnlyAShortSearchEndsOnAThreadThatMustNotBlock) {
  CallState call;
  call.may_block = false;
  v1::ShardScanRequest request = ScanOfAll();
  request.set_filter(Json(R"({"n": 5})"));
  v1::ShardScanResponse page;
  InsertKey("a");
  EXPECT_TRUE(Read(&ReadPath::Scan, request, &page, call).ok());
  for (int i = 0; i < 110; ++i) InsertKey(StrCat("b", i));
  page.Clear();
  EXPECT_TRUE(absl::IsAborted(Read(&ReadPath::Scan, request, &page, call)));
}

}  // namespace
}  // namespace terrane::shard
