// Updates that change the shard key, and so take their document to another shard.
#include "transactions/shards_fixture.h"

namespace terrane::testing {
namespace {

class KeyChangeTest : public SeveralShardsTest {
 protected:
  // The keys from "m" on lie on another shard than those before.
  void SetUp() override {
    ASSERT_NO_FATAL_FAILURE(StartWithCounters());
    Run({"collection", "create", "t.c", "--shard-key", R"({"k": 1})"});
    Run({"chunk", "split", "t.c", "--at", R"({"k": "m"})"});
    MoveTo("t.c", Chunks("t.c")[0].shard() == "s1" ? "s2" : "s1", R"({"k": "m"})");
    Run({"insert", "t.c", R"({"_id": 1, "k": "a", "n": 0})"});
  }
  std::string Stored() {
    std::string all;
    const auto cursor = second_->Find("t.c", {.ordered = true});
    for (auto next = cursor->Next(); next.ok() && *next; next = cursor->Next()) all += document::ToRelaxedJson(**next);
    std::erase_if(all, [](char letter) { return letter == ' ' || letter == '"'; });
    return all;
  }
  static std::string KeyTo(std::string_view key) {
    return Bson(StrCat(R"({"$set": {"k": ")", key, R"("}, "$inc": {"n": 1}})"));
  }
  static client::CallOptions WithId(int64_t statement) {
    v1::RetryId id;
    id.set_session(std::string(16, 'k'));
    id.set_statement(statement);
    return {.retry = id};
  }
};

TEST_F(KeyChangeTest, MovesTheDocumentOnceAlsoWhenTheUpdateIsRepeated) {
  v1::ReadChangesRequest stream = Open("t.c");
  for (client::Client* proxy : {first_.get(), second_.get()})
    EXPECT_EQ(proxy->Update("t.c", Bson(R"({"_id": 1, "k": "a"})"), KeyTo("x"), {.call = WithId(1)}).value().modified,
              1);
  EXPECT_EQ(Stored(), "{_id:1,k:x,n:1}");
  EXPECT_THAT(Kinds(&stream), ::testing::UnorderedElementsAre("delete t.c", "insert t.c"));
  // The filter has no _id, and matches another document the second time.
  Run({"insert", "t.c", R"({"_id": 2, "k": "x", "n": 0})"});
  for (client::Client* proxy : {first_.get(), second_.get()})
    EXPECT_EQ(proxy->Update("t.c", Bson(R"({"k": "x"})"), KeyTo("b"), {.call = WithId(2)}).value().modified, 1);
  EXPECT_EQ(Stored(), "{_id:1,k:b,n:2}{_id:2,k:x,n:0}");
  for (client::Client* proxy : {first_.get(), second_.get()}) {
    const auto changed = proxy->FindAndModify("t.c", Bson(R"({"k": "x"})"), {.document = KeyTo("y")},
                                              {.return_new = true, .call = WithId(3)});
    EXPECT_EQ(changed.value().document, Bson(R"({"_id": 2, "k": "y", "n": 1})"));
  }
  EXPECT_EQ(first_->Replace("t.c", Bson(R"({"k": "b"})"), Bson(R"({"k": "z"})")).value().modified, 1);
  EXPECT_EQ(Stored(), "{_id:2,k:y,n:1}{_id:1,k:z}");
  Run({"check"});
}

TEST_F(KeyChangeTest, RecognizesARepeatedWriteWithoutTheShardKeyUnderEachNewKey) {
  const std::string id = Bson(R"({"_id": 1})");
  const auto key = [](std::string_view value) { return Bson(StrCat(R"({"k": ")", value, R"("})")); };
  const auto write = [&] {
    const std::string increment = Bson(R"({"$inc": {"once": 1}})");
    EXPECT_EQ(first_->Update("t.c", id, increment, {.call = WithId(1)}).value().modified, 1);
    EXPECT_EQ(first_->FindAndModify("t.c", id, {.document = increment}, {.call = WithId(2)}).value().document,
              Bson(R"({"_id": 1, "k": "y", "n": 1, "once": 1})"));
  };
  ASSERT_TRUE(second_->Update("t.c", key("a"), KeyTo("y")).ok());
  write();
  ASSERT_TRUE(second_->Update("t.c", key("y"), KeyTo("x")).ok());
  write();
  ASSERT_EQ(second_->RunTransaction([&](client::Transaction& transaction) {
    TERRANE_RETURN_IF_ERROR(transaction.Update("t.c", key("x"), KeyTo("z")).status());
    return transaction.Update("t.c", key("z"), KeyTo("b")).status();
  }),
            absl::OkStatus());
  write();
  EXPECT_EQ(Stored(), "{_id:1,k:b,n:4,once:2}");
  Run({"check"});
}

TEST_F(KeyChangeTest, InsertsAnUpsertUnderTheKeyThatItsUpdateSets) {
  v1::ReadChangesRequest stream = Open("t.c");
  for (client::Client* proxy : {first_.get(), second_.get()}) {
    const auto named =
        proxy->Update("t.c", Bson(R"({"_id": 2, "k": "b"})"), KeyTo("x"), {.upsert = true, .call = WithId(1)});
    EXPECT_EQ(named.value().upserted_id, Bson(R"({"_id": 2})"));
    const std::string with_id = Bson(R"({"$set": {"k": "y"}, "$setOnInsert": {"_id": 3}})");
    EXPECT_EQ(proxy->Update("t.c", Bson(R"({"k": "b"})"), with_id, {.upsert = true, .call = WithId(2)}).status(),
              absl::OkStatus());
  }
  std::vector<v1::ApplyOperation> batch(1);
  batch[0].set_collection("t.c");
  v1::BulkOperation::Update& update = *batch[0].mutable_operation()->mutable_update();
  update.set_filter(Bson(R"({"_id": 4, "k": "z"})"));
  update.set_update(KeyTo("c"));
  update.set_upsert(true);
  EXPECT_EQ(first_->Apply(batch).status(), absl::OkStatus());
  EXPECT_EQ(Stored(), "{_id:1,k:a,n:0}{_id:4,k:c,n:1}{_id:2,k:x,n:1}{_id:3,k:y}");
  EXPECT_THAT(Kinds(&stream), ::testing::ElementsAre("insert t.c", "insert t.c", "insert t.c"));
  Run({"check"});
}

TEST_F(KeyChangeTest, MovesALargeDocumentThatAFindAndModifyHasReturned) {
  const std::string filter = Bson(R"({"k": "a"})");
  const std::string grow =
      document::Builder().Append("$set", document::Builder().Append("text", std::string(11 << 20, 'x'))).Finish();
  ASSERT_TRUE(first_->FindAndModify("t.c", filter, {.document = grow}, {.return_new = true}).ok());
  EXPECT_EQ(first_->Update("t.c", filter, KeyTo("x")).status(), absl::OkStatus());
}

TEST_F(KeyChangeTest, RepeatsALargeAnswerThatHasStayedUnderAnEarlierKey) {
  const std::string id = Bson(R"({"_id": 1})");
  const std::string grow =
      document::Builder().Append("$set", document::Builder().Append("text", std::string(2 << 20, 'x'))).Finish();
  const auto write = [&] {
    return first_->FindAndModify("t.c", id, {.document = grow}, {.return_new = true, .call = WithId(1)});
  };
  ASSERT_TRUE(second_->Update("t.c", Bson(R"({"k": "a"})"), KeyTo("y")).ok());
  const std::optional<std::string> answer = write().value().document;
  int64_t number = 1;
  for (const auto& [from, to] : {std::pair("y", "b"), std::pair("b", "c"), std::pair("c", "y")}) {
    ASSERT_TRUE(second_->Update("t.c", Bson(StrCat(R"({"k": ")", from, R"("})")), KeyTo(to)).ok());
    const auto again = write();
    ASSERT_EQ(again.status(), absl::OkStatus()) << to;
    EXPECT_TRUE(again->document == answer) << to;
    const std::string increment = Bson(R"({"$inc": {"new": 1}})");
    EXPECT_EQ(first_->Update("t.c", id, increment, {.call = WithId(++number)}).value().modified, 1);
  }
  EXPECT_EQ(first_->Count("t.c", Bson(R"({"new": 3})")).value(), 1);
}

TEST_F(KeyChangeTest, KeepsTheDocumentWhenItCannotMove) {
  Run({"insert", "t.c", R"({"_id": 1, "k": "x"})"});
  const std::string before = Stored();
  const std::string filter = Bson(R"({"k": "a"})");
  const auto reason = [](const auto& result) { return rpc::ReasonOf(result.status()); };
  const absl::Status taken = first_->Update("t.c", filter, KeyTo("x")).status();
  EXPECT_EQ(rpc::DetailOf(taken).value_or(v1::ErrorDetail()).duplicate().values(), Bson(R"({"_id": 1})"));
  EXPECT_EQ(reason(first_->Update("t.c", filter, Bson(R"({"$unset": {"k": 1}})"))), v1::ErrorDetail::SHARD_KEY_CHANGED);
  EXPECT_EQ(reason(first_->Update("t.c", filter, KeyTo("y"), {.multi = true})), v1::ErrorDetail::SHARD_KEY_CHANGED);
  const auto transaction = first_->BeginTransaction().value();
  EXPECT_EQ(reason(transaction->Update("t.c", filter, KeyTo("x"))), v1::ErrorDetail::DUPLICATE_KEY);
  EXPECT_NE(transaction->Commit(), absl::OkStatus());
  EXPECT_EQ(Stored(), before);
}

TEST_F(KeyChangeTest, ShowsTheNewKeyToTheNextStatementOfATransaction) {
  const auto transaction = first_->BeginTransaction().value();
  EXPECT_EQ(transaction->Update("t.c", Bson(R"({"n": 0})"), KeyTo("x")).value().modified, 1);
  EXPECT_THAT(transaction->Find("t.c").value(), ::testing::ElementsAre(Bson(R"({"_id": 1, "k": "x", "n": 1})")));
  EXPECT_EQ(Stored(), "{_id:1,k:a,n:0}");
  ASSERT_EQ(transaction->Commit(), absl::OkStatus());
  std::vector<v1::ApplyOperation> batch;
  for (const auto& [from, to] : {std::pair("x", "y"), std::pair("y", "b")}) {
    batch.emplace_back().set_collection("t.c");
    v1::BulkOperation::Update& update = *batch.back().mutable_operation()->mutable_update();
    update.set_filter(Bson(StrCat(R"({"_id": 1, "k": ")", from, R"("})")));
    update.set_update(KeyTo(to));
  }
  EXPECT_EQ(first_->Apply(batch).value().modified(), 2);
  EXPECT_EQ(Stored(), "{_id:1,k:b,n:3}");
}

}  // namespace
}  // namespace terrane::testing
