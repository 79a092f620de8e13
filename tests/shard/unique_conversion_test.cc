// An index that refuses new duplicates, and the search for the old ones.
#include <gmock/gmock.h>

#include "document/extended_json.h"
#include "shard/indexes_fixture.h"

namespace terrane::shard {
namespace {

class UniqueConversionTest : public IndexesTest {
 protected:
  // The documents 1 and 2 share a value.
  void PrepareWithDuplicates() {
    CreateWholeChunk();
    ASSERT_TRUE(Insert(R"({"_id": 1, "k": "a", "mail": ["x"]})").ok());
    ASSERT_TRUE(Insert(R"({"_id": 2, "k": "a", "mail": ["x", "y"]})").ok());
    ASSERT_TRUE(Set({index_}).settled());
    index_.set_prepare_unique(true);
    ASSERT_TRUE(Set({index_}).settled());
  }

  // The groups of duplicates, as JSON.
  std::vector<std::string> SearchAs(const std::string& id) {
    terrane::v1::SetIndexesStep step;
    step.mutable_entry()->set_collection_id(kCollection.value());
    step.mutable_entry()->set_copy_id(kCopy.value());
    step.mutable_entry()->set_schema_revision(revision_);
    step.mutable_search()->set_id(id);
    step.mutable_search()->set_index(index_.id());
    terrane::v1::IndexesStatus status;
    while ((status = builder_->Set(step).value()).searched().empty()) std::this_thread::yield();
    std::vector<std::string> groups;
    for (const std::string& ids : status.duplicates())
      groups.push_back(document::ToRelaxedJson(document::Value::Array(ids)));
    return groups;
  }

  terrane::v1::Index index_ = Definition(1, R"({"mail": 1})");
};

TEST_F(UniqueConversionTest, RefusesOnlyValuesThatAWriteAdds) {
  PrepareWithDuplicates();
  EXPECT_TRUE(absl::IsAlreadyExists(Insert(R"({"_id": 3, "k": "a", "mail": "x"})")));
  EXPECT_TRUE(absl::IsAlreadyExists(Update("a", 1, R"({"$push": {"mail": "y"}})")));
  EXPECT_TRUE(Update("a", 1, R"({"$push": {"mail": "z"}})").ok()) << "it had x before";
  EXPECT_TRUE(Update("a", 1, R"({"$set": {"mail": "z"}})").ok());
  EXPECT_TRUE(absl::IsAlreadyExists(Update("a", 1, R"({"$set": {"mail": "x"}})"))) << "there is no way back";
  CheckEntries();
}

TEST_F(UniqueConversionTest, EachSearchNamesTheDuplicatesOfItsTime) {
  PrepareWithDuplicates();
  EXPECT_THAT(SearchAs("first"), ::testing::ElementsAre("[1, 2]"));
  ASSERT_TRUE(Update("a", 1, "").ok());
  EXPECT_THAT(SearchAs("first"), ::testing::ElementsAre("[1, 2]"));
  EXPECT_THAT(SearchAs("second"), ::testing::IsEmpty());
}

TEST_F(UniqueConversionTest, AHintByKeyNeedsOneVisibleIndex) {
  CreateWholeChunk();
  terrane::v1::Index unique = Definition(2, R"({"mail": 1})", /*unique=*/true);
  const document::Value key = document::Value::Document(index_.key());
  ASSERT_TRUE(Set({index_, unique}).settled());
  EXPECT_TRUE(absl::IsInvalidArgument(host_->applier().IndexesOf(kCopy)->FindByKey(key, true).status()));
  index_.set_hidden(true);
  ASSERT_TRUE(Set({index_, unique}).settled());
  const auto indexes = host_->applier().IndexesOf(kCopy);
  EXPECT_EQ(indexes->FindByKey(key, true).value(), indexes->Find(2));
}

}  // namespace
}  // namespace terrane::shard
