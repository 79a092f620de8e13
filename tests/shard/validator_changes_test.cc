// Writes that are under way while their collection gets a validator.
#include "shard/state/validator_changes.h"

#include <gtest/gtest.h>

#include "net/rpc/status.h"
#include "shard/indexes_fixture.h"

namespace terrane::shard {
namespace {

TEST(ValidatorChangesTest, ConcernWritesThatBeganBeforeTheirEnd) {
  ValidatorChanges changes;
  const auto end = changes.Begin(CopyId(1));
  const ValidatorChanges::Epoch meanwhile = changes.Now();
  EXPECT_TRUE(changes.ChangedAfter(CopyId(1), meanwhile));
  EXPECT_FALSE(changes.ChangedAfter(CopyId(2), meanwhile));
  EXPECT_FALSE(changes.ChangedAfter(CopyId(1), ValidatorChanges::kLatest));
  end();
  EXPECT_TRUE(changes.ChangedAfter(CopyId(1), meanwhile));
  EXPECT_FALSE(changes.ChangedAfter(CopyId(1), changes.Now()));
}

class NewValidatorTest : public IndexesTest {};

TEST_F(NewValidatorTest, SendsBackAnUpdateThatHasWaitedForItsLatch) {
  CreateWholeChunk();
  RaiseLevel();
  ASSERT_EQ(Insert(R"({"_id": 1, "k": "a", "n": 1})"), absl::OkStatus());
  const terrane::v1::ShardModifyRequest request = ModifyOf("a", 1, R"({"$set": {"n": 0}})");
  const auto latched = std::make_shared<std::promise<Latches::Hold>>();
  host_->core().latches->Acquire({DocumentLatch(kCopy, request.key().shard_key(), request.key().id())},
                                 [latched](Latches::Hold hold) { latched->set_value(std::move(hold)); });
  Latches::Hold hold = latched->get_future().get();
  terrane::v1::ShardModifyResponse response;
  const auto answer = std::make_shared<std::promise<absl::Status>>();
  host_->writes().Modify({}, &request, &response,
                         [answer](absl::Status status) { answer->set_value(std::move(status)); });

  terrane::v1::ShardEntry entry;
  terrane::v1::SetIndexes& schema = *entry.mutable_set_indexes();
  schema.set_collection_id(kCollection.value());
  schema.set_copy_id(kCopy.value());
  schema.set_schema_revision(++revision_);
  schema.mutable_options()->set_validator(Json(R"({"n": 1})"));
  EXPECT_TRUE(Propose(std::move(entry)).ok());
  hold.Release();
  EXPECT_EQ(rpc::ReasonOf(answer->get_future().get()), terrane::v1::ErrorDetail::NOT_LEADER);
  EXPECT_EQ(rpc::ReasonOf(Modify(request).status()), terrane::v1::ErrorDetail::INVALID_DOCUMENT);
}

}  // namespace
}  // namespace terrane::shard
