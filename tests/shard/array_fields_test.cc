// Which fields of an index have arrays.
#include "shard/indexes_fixture.h"

namespace terrane::shard {
namespace {

class ArrayFieldsTest : public IndexesTest {
 protected:
  void SetUp() override {
    Open();
    terrane::v1::ShardEntry entry;
    *entry.mutable_create_chunk() = Create(KeyRange(), kCopy);
    entry.mutable_create_chunk()->set_shard_key(Json(R"({"k": 1})"));
    ASSERT_TRUE(Propose(entry).ok());
  }
  void Upsert(int64_t id, std::string_view fields) {
    EXPECT_TRUE(Update("a", id, StrCat(R"({"$set": )", fields, "}"), /*upsert=*/true).ok());
  }
  uint32_t Noted() { return host_->applier().IndexesOf(kCopy)->Find(1)->array_fields(); }

  const terrane::v1::Index index_ = Definition(1, R"({"p.x": 1, "q": -1, "p.y": 1, "r": 1})");
};

TEST_F(ArrayFieldsTest, BuildsAndWritesAddOnlyTheirFields) {
  for (int id = 0; id < 10; ++id) Upsert(id, id == 5 ? R"({"q": []})" : R"({"p": {"x": 1}})");
  Set({index_});
  EXPECT_EQ(Noted(), 0b0010U);
  Upsert(1, R"({"p": {"x": [1]}})");
  EXPECT_EQ(Noted(), 0b0011U);
  Reopen();
  Upsert(1, R"({"p": [{"x": 1}]})");
  EXPECT_EQ(Noted(), 0b0111U);
}

TEST_F(ArrayFieldsTest, AnArrayFromAnOlderLevelCountsForAllFields) {
  Upsert(1, R"({"q": [1]})");
  std::vector<terrane::v1::ShardEntry> entries(3);
  entries[0].mutable_raise_level()->set_level(kArrayFieldsLevel - 1);
  entries[1].mutable_set_indexes()->set_copy_id(kCopy.value());
  *entries[1].mutable_set_indexes()->add_indexes() = index_;
  entries[2].mutable_index_range()->set_copy_id(kCopy.value());
  entries[2].mutable_index_range()->add_indexes(1);
  for (const auto& entry : entries) ASSERT_TRUE(Propose(entry).ok());
  EXPECT_EQ(Noted(), kAllIndexFields);
  RaiseLevel();
  Upsert(2, R"({"r": [1]})");
  EXPECT_EQ(Noted(), kAllIndexFields);
}

}  // namespace
}  // namespace terrane::shard
