// Index entries are spoiled in the files of a stopped replica. `terrane verify` names and repairs them.
#include <gmock/gmock.h>

#include "document/builder.h"
#include "document/key_encoding.h"
#include "storage/store.h"
#include "support/await.h"
#include "support/mini_cluster.h"

namespace terrane::testing {
namespace {

using ::testing::HasSubstr;

class IndexRepairTest : public ::testing::TestWithParam<int> {};
INSTANTIATE_TEST_SUITE_P(Replicas, IndexRepairTest, ::testing::Values(1, 3));

// Gives the first entries of the copy's first sorted build another value.
void SpoilIndexEntries(const std::filesystem::path& directory, CopyId copy, int count) {
  constexpr uint32_t kPrefix = 0x80000000;
  const auto store = storage::Store::Open({.directory = directory, .create = false}).value();
  const auto batch = store->NewBatch();
  for (const auto entry = store->View(copy).value()->IndexEntries(copy, kPrefix, KeyRange()); count > 0; --count) {
    ASSERT_TRUE(entry->Valid());
    batch->DeleteIndexEntry(copy, kPrefix, entry->values(), entry->shard_key(), entry->id());
    batch->PutIndexEntry(copy, kPrefix, document::EncodeKey(document::Value::Int64(-1)), entry->shard_key(),
                         entry->id());
    entry->Next();
  }
  ASSERT_TRUE(batch->Commit(store->AppliedPosition()).ok());
  ASSERT_TRUE(store->MakeDurable().ok());
}

TEST_P(IndexRepairTest, VerifyNamesAndRepairsWrongEntries) {
  const auto cluster = MiniCluster::Start({.shards = 1, .replicas = GetParam()}).value();
  v1::CreateUnshardedRequest create;
  create.set_name("shop.items");
  ASSERT_TRUE(cluster->client().CreateUnsharded(create).ok());
  std::vector<std::string> documents(1000);
  for (int n = 0; n < 1000; ++n) documents[n] = document::Builder().Append("_id", n).Append("v", 5000 + n).Finish();
  ASSERT_TRUE(cluster->client().Insert("shop.items", documents).ok());
  ASSERT_EQ(cluster->client().Count("shop.items").value(), 1000);
  ASSERT_EQ(cluster->Terrane({"index", "create", "shop.items", R"({"v": 1})"}).exit, 0);
  ASSERT_EQ(cluster->Terrane({"verify", "shop.items"}).exit, 0);

  const CopyId copy(cluster->client().ListChunks("shop.items").value().chunks(0).chunk().copy_id());
  ASSERT_TRUE(cluster->processes().StopProcess("s1-a").ok());
  ASSERT_NO_FATAL_FAILURE(SpoilIndexEntries(cluster->processes().Process("s1-a")->directory / "data/store", copy, 300));
  ASSERT_TRUE(cluster->processes().StartProcess("s1-a").ok());

  CliResult found;
  ASSERT_TRUE(Await([&] {
    found = cluster->Terrane({"verify", "shop.items"});
    return found.out.find("lacks") != std::string::npos;
  })) << found.out
      << found.err;
  EXPECT_EQ(found.exit, 1);
  EXPECT_THAT(found.out,
              HasSubstr(R"(replica 1 of s1, shop.items: the index v_1 lacks an entry of document 0: {"v": 5000})"));
  EXPECT_THAT(found.out, HasSubstr("and 590 more"));
  if (GetParam() == 1) {
    EXPECT_THAT(cluster->Terrane({"check"}).out, HasSubstr("lacks an entry of document 0"));
  }
  EXPECT_THAT(cluster->Terrane({"verify", "shop.items", "--repair"}).out, HasSubstr("the indexes are repaired"));
  EXPECT_EQ(cluster->Terrane({"verify", "shop.items"}).exit, 0);
  EXPECT_EQ(cluster->Terrane({"count", "shop.items", R"({"v": 5000})"}).out, "1\n");
}

}  // namespace
}  // namespace terrane::testing
