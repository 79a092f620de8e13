// Samples are uniform, whatever the keys are and wherever the documents lie.
#include <set>

#include "common/base/random.h"
#include "support.h"

namespace terrane::storage {
namespace {

// The parameter: so many of three documents are in files.
class SamplerTest : public StoreTest, public ::testing::WithParamInterface<uint64_t> {
 protected:
  static constexpr uint64_t kDocuments = 24'000;

  void SetUp() override {
    options_.write_buffer_bytes = options_.block_cache_bytes = 64 << 20;
    Open();
    Random random(1);
    const auto batch = store_->NewBatch();
    for (uint64_t i = 0; i < kDocuments; ++i) {
      const uint64_t n = i % 2 == 0 ? i / 2 : kDocuments - 1 - i / 2;
      const std::string document = StrCat(n, " ", n < kDocuments / 4 ? random.Bytes(600) : random.Bytes(200));
      batch->PutDocument(kCopy, SkewedKey(n), Key(n), document);
      sizes_[n] = std::ssize(document);
      if (i + 1 != kDocuments * GetParam() / 3) continue;
      ASSERT_OK(batch->Commit(Next()));
      ASSERT_OK(store_->MakeDurable());
    }
    ASSERT_OK(batch->Commit(Next()));
  }
  // Ever wider distances, then one shard key for many documents, then a long common beginning.
  static std::string SkewedKey(uint64_t n) {
    if (n < kDocuments / 3) return Key(n * n * n * n);
    return n < kDocuments / 2 ? "tenant" : std::string(60, 'u') + Key(n);
  }
  std::vector<std::string> Draw(int64_t size, uint64_t seed, const KeyRange& range = {}) {
    SampleWish wish{.size = size, .seed = seed, .documents = std::ssize(sizes_)};
    for (const auto& [n, bytes] : sizes_) wish.bytes += bytes;
    return View(kCopy)->Sample(kCopy, range, wish).value();
  }
  void ExpectUniform(const KeyRange& range) {
    std::map<uint64_t, size_t> ranks;
    for (const auto& [n, bytes] : sizes_) ranks.emplace(n, ranks.size());
    std::vector<int> tenths(10);
    std::set<uint64_t> all;
    for (uint64_t seed = 0; seed < 150; ++seed) {
      std::set<uint64_t> sample;
      for (const std::string& document : Draw(10, seed, range)) sample.insert(std::stoull(document));
      ASSERT_EQ(sample.size(), 10U) << seed;
      for (const uint64_t n : sample) ++tenths[ranks.at(n) * 10 / ranks.size()];
      all.merge(sample);
    }
    for (const int drawn : tenths) EXPECT_NEAR(drawn, 150, 45);  // four standard deviations
    EXPECT_GT(all.size(), 1400U);
  }

  std::map<uint64_t, int64_t> sizes_;  // of the documents that may be drawn
};
INSTANTIATE_TEST_SUITE_P(All, SamplerTest, ::testing::Values(0, 2, 3));

TEST_P(SamplerTest, EachPartGetsItsShare) {
  ExpectUniform({});
  EXPECT_TRUE(Draw(1000, 1).empty()) << "a scan is cheaper";
}

TEST_P(SamplerTest, DeletedDocumentsAndOtherRangesDoNotCount) {
  const auto batch = store_->NewBatch();
  for (uint64_t n = 6000; n < 10'000; ++n) {
    batch->DeleteDocument(kCopy, SkewedKey(n), Key(n));
    sizes_.erase(n);
  }
  ASSERT_OK(batch->Commit(Next()));
  std::erase_if(sizes_, [](const auto& one) { return one.first < 500 || one.first >= 23'000; });
  ExpectUniform({SkewedKey(500), SkewedKey(23'000)});
}

}  // namespace
}  // namespace terrane::storage
