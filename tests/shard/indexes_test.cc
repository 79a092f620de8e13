// Indexes of a shard with a real store and log: their entries always equal the documents.
#include <gmock/gmock.h>

#include <map>
#include <random>

#include "shard/indexes_fixture.h"

namespace terrane::shard {
namespace {

namespace v1 = terrane::v1;
using ::testing::HasSubstr;

TEST_F(IndexesTest, FindsDocumentsFromBeforeAndAfterTheBuild) {
  CreateWholeChunk();
  for (int i = 0; i < 20; ++i) {
    EXPECT_TRUE(Insert(StrCat(R"({"_id": )", i, R"(, "k": "a", "n": )", i % 5, "}")).ok());
  }
  EXPECT_TRUE(Set({Definition(1, R"({"n": 1})")}).settled());
  EXPECT_TRUE(Insert(R"({"_id": 100, "k": "b", "n": 3})").ok());
  EXPECT_TRUE(Update("a", 3, R"({"$set": {"n": 77}})").ok());
  EXPECT_EQ(Find(R"({"n": 3})").size(), 4u);
  EXPECT_EQ(Find(R"({"n": 77})").size(), 1u);
  CheckEntries();
  Reopen();
  CheckEntries();
  EXPECT_EQ(Find(R"({"n": 3})").size(), 4u);
}

TEST_F(IndexesTest, RefusesASecondDocumentWithAUniqueValue) {
  CreateWholeChunk();
  EXPECT_TRUE(Insert(R"({"_id": 1, "k": "a", "mail": "x"})").ok());
  EXPECT_TRUE(Set({Definition(1, R"({"mail": 1})", /*unique=*/true)}).settled());
  const absl::Status twice = Insert(R"({"_id": 2, "k": "b", "mail": "x"})");
  EXPECT_TRUE(absl::IsAlreadyExists(twice)) << twice;
  EXPECT_THAT(std::string(MessageOf(twice)), HasSubstr(R"(unique index i1: {"mail": "x"})"));
  EXPECT_TRUE(Insert(R"({"_id": 2, "k": "b", "mail": "y"})").ok());
  EXPECT_TRUE(absl::IsAlreadyExists(Update("b", 2, R"({"$set": {"mail": "x"}})")));
  EXPECT_TRUE(Update("b", 2, R"({"$set": {"n": 1}})").ok()) << "keeps its own value";
  EXPECT_TRUE(Update("a", 1, R"({"$set": {"mail": "z"}})").ok());
  EXPECT_TRUE(Update("b", 2, R"({"$set": {"mail": "x"}})").ok()) << "the value is free now";
  // Two documents of one call: the first one gets the value.
  v1::ShardInsertResponse response;
  EXPECT_TRUE(Insert(InsertOf({R"({"_id": 3, "k": "c", "mail": "w"})", R"({"_id": 4, "k": "c", "mail": "w"})",
                               R"({"_id": 5, "k": "c", "mail": "v"})"},
                              RouteTo()),
                     &response)
                  .ok());
  EXPECT_EQ(response.outcomes(0).code(), 0);
  EXPECT_EQ(response.outcomes(1).code(), static_cast<int>(absl::StatusCode::kAlreadyExists));
  EXPECT_EQ(response.outcomes(2).code(), 0);
  CheckEntries();
}

TEST_F(IndexesTest, AUniqueIndexRefusesSingleOperationsOfABulk) {
  CreateWholeChunk();
  EXPECT_TRUE(Set({Definition(1, R"({"mail": 1})", /*unique=*/true)}).settled());
  v1::ShardBulkRequest request;
  *request.mutable_route() = RouteTo();
  request.set_session("0123456789abcdef");
  const auto add = [&](int64_t id, v1::ShardBulkRequest::Operation::Kind kind, std::string_view update) {
    v1::ShardBulkRequest::Operation* part = request.add_operations();
    part->set_statement(request.operations_size());
    part->set_kind(kind);
    part->mutable_key()->set_shard_key(KeyOf("a"));
    part->mutable_key()->set_id(IdOf(id));
    part->set_update(Json(update));
  };
  add(1, v1::ShardBulkRequest::Operation::INSERT, R"({"_id": 1, "k": "a", "mail": "x"})");
  add(2, v1::ShardBulkRequest::Operation::INSERT, R"({"_id": 2, "k": "a", "mail": "x"})");
  add(3, v1::ShardBulkRequest::Operation::INSERT, R"({"_id": 3, "k": "a", "mail": "y"})");
  add(3, v1::ShardBulkRequest::Operation::UPDATE, R"({"$set": {"mail": "x"}})");
  // Sends what the shard has not done yet, as the proxy does.
  std::vector<int> codes;
  while (request.operations_size() > 0) {
    v1::ShardBulkResponse response;
    const absl::Status status = Write(&WritePath::Bulk, request, &response);
    ASSERT_TRUE(status.ok()) << status;
    ASSERT_GT(response.outcomes_size(), 0);
    for (const auto& outcome : response.outcomes()) codes.push_back(outcome.code());
    request.mutable_operations()->DeleteSubrange(0, response.outcomes_size());
  }
  constexpr int kTaken = static_cast<int>(absl::StatusCode::kAlreadyExists);
  EXPECT_EQ(codes, (std::vector<int>{0, kTaken, 0, kTaken}));
  EXPECT_EQ(Find("{}").size(), 2u);
  CheckEntries();
}

TEST_F(IndexesTest, AnInsertLosesOnlyTheDuplicateWhenAUniqueIndexIsBuiltMeanwhile) {
  CreateWholeChunk();
  EXPECT_TRUE(Insert(R"({"_id": 1, "k": "a", "mail": "x"})").ok());
  v1::ShardInsertRequest request =
      InsertOf({R"({"_id": 2, "k": "a", "mail": "y"})", R"({"_id": 3, "k": "a", "mail": "x"})",
                R"({"_id": 4, "k": "a", "mail": "z"})", R"({"_id": 5, "k": "a", "mail": "z"})"},
               RouteTo());
  request.mutable_retry()->set_session("0123456789abcdef");
  for (int64_t statement : {11, 12, 13, 14}) request.add_statements(statement);
  v1::ShardInsertResponse response;
  const absl::Status status = WriteWhileAnIndexIsBuilt(&WritePath::Insert, request, &response);
  ASSERT_TRUE(status.ok()) << status;
  constexpr int kTaken = static_cast<int>(absl::StatusCode::kAlreadyExists);
  std::vector<int> codes;
  for (const v1::WriteOutcome& outcome : response.outcomes()) codes.push_back(outcome.code());
  EXPECT_EQ(codes, (std::vector<int>{0, kTaken, 0, kTaken}));
  EXPECT_EQ(response.outcomes(1).detail().reason(), v1::ErrorDetail::DUPLICATE_KEY);
  EXPECT_EQ(Find("{}").size(), 3u);
  CheckEntries();
  // The retry records are those of the documents.
  response.Clear();
  ASSERT_TRUE(Insert(request, &response).ok());
  EXPECT_TRUE(response.outcomes(0).repeated());
  EXPECT_TRUE(response.outcomes(2).repeated());
}

TEST_F(IndexesTest, ABulkLosesOnlyTheDuplicateWhenAUniqueIndexIsBuiltMeanwhile) {
  CreateWholeChunk();
  RaiseLevel();
  EXPECT_TRUE(Insert(R"({"_id": 1, "k": "a", "mail": "x"})").ok());
  v1::ShardBulkResponse response;
  v1::ShardBulkRequest request = BulkOfThree(/*ordered=*/false);
  const absl::Status status = WriteWhileAnIndexIsBuilt(&WritePath::Bulk, request, &response);
  ASSERT_TRUE(status.ok()) << status;
  // The shard ends the request with the duplicate, so the proxy sends the rest again.
  ASSERT_EQ(response.outcomes_size(), 2);
  request.mutable_operations()->DeleteSubrange(0, 2);
  ASSERT_TRUE(Write(&WritePath::Bulk, request, &response).ok());
  ASSERT_EQ(response.outcomes_size(), 3);
  EXPECT_EQ(response.outcomes(0).inserted(), 1);
  EXPECT_EQ(response.outcomes(1).code(), static_cast<int>(absl::StatusCode::kAlreadyExists));
  EXPECT_EQ(response.outcomes(2).inserted(), 1);
  EXPECT_EQ(Find("{}").size(), 3u);
  CheckEntries();
}

TEST_F(IndexesTest, AnOrderedBulkEndsAtTheDuplicateWhenAUniqueIndexIsBuiltMeanwhile) {
  CreateWholeChunk();
  RaiseLevel();
  EXPECT_TRUE(Insert(R"({"_id": 1, "k": "a", "mail": "x"})").ok());
  v1::ShardBulkRequest request = BulkOfThree(/*ordered=*/true);
  v1::ShardBulkResponse response;
  absl::Status status = WriteWhileAnIndexIsBuilt(&WritePath::Bulk, request, &response);
  // Sends what the shard has not done yet, until an operation fails, as the proxy does.
  std::vector<int> codes;
  while (status.ok() && response.outcomes_size() > 0) {
    for (const auto& outcome : response.outcomes()) codes.push_back(outcome.code());
    request.mutable_operations()->DeleteSubrange(0, response.outcomes_size());
    response.Clear();
    if (codes.back() != 0 || request.operations().empty()) break;
    status = Write(&WritePath::Bulk, request, &response);
  }
  ASSERT_TRUE(status.ok()) << status;
  EXPECT_EQ(codes, (std::vector<int>{0, static_cast<int>(absl::StatusCode::kAlreadyExists)}));
  EXPECT_EQ(Find("{}").size(), 2u) << "the last one is not tried";
  CheckEntries();
}

TEST_F(IndexesTest, ABuildFailsAndNamesTheReason) {
  CreateWholeChunk();
  EXPECT_TRUE(Insert(R"({"_id": 1, "k": "a", "mail": "x", "p": [1], "q": [2]})").ok());
  EXPECT_TRUE(Insert(R"({"_id": 2, "k": "b", "mail": "x"})").ok());
  const v1::IndexesStatus status =
      Set({Definition(1, R"({"mail": 1})", /*unique=*/true), Definition(2, R"({"p": 1, "q": 1})")});
  ASSERT_EQ(status.indexes_size(), 2);
  EXPECT_EQ(status.indexes(0).state(), v1::CopyIndex::FAILED);
  EXPECT_THAT(status.indexes(0).problem(), HasSubstr(R"({"mail": "x"})"));
  EXPECT_EQ(status.indexes(1).state(), v1::CopyIndex::FAILED);
  EXPECT_THAT(status.indexes(1).problem(), HasSubstr("document 1: the fields 'p' and 'q' are in two arrays"));
  // They have no effect.
  EXPECT_TRUE(Insert(R"({"_id": 3, "k": "c", "mail": "x", "p": [1], "q": [2]})").ok());
  EXPECT_EQ(Find(R"({"mail": "x"})").size(), 3u);
}

TEST_F(IndexesTest, RefusesAWriteThatCannotBeIndexed) {
  CreateWholeChunk();
  Set({Definition(1, R"({"p": 1, "q": 1})")});
  const absl::Status refused = Insert(R"({"_id": 3, "k": "c", "p": [1], "q": [2]})");
  EXPECT_TRUE(absl::IsInvalidArgument(refused)) << refused;
  EXPECT_THAT(std::string(MessageOf(refused)), HasSubstr("index i1: the fields 'p' and 'q'"));
  EXPECT_TRUE(Insert(R"({"_id": 3, "k": "c", "p": [1]})").ok());
  EXPECT_TRUE(absl::IsInvalidArgument(Update("c", 3, R"({"$set": {"q": [2]}})")));
}

TEST_F(IndexesTest, ADroppedIndexHasNoEntries) {
  CreateWholeChunk();
  EXPECT_TRUE(Insert(R"({"_id": 1, "k": "a", "n": 1})").ok());
  Set({Definition(1, R"({"n": 1})"), Definition(2, R"({"k": 1})")});
  Set({Definition(2, R"({"k": 1})")});
  const auto view = host_->store().View(kCopy);
  EXPECT_FALSE((*view)->IndexEntries(kCopy, 1, KeyRange())->Valid());
  EXPECT_TRUE((*view)->IndexEntries(kCopy, 2, KeyRange())->Valid());
  EXPECT_EQ(Find(R"({"n": 1})").size(), 1u);
}

// Random writes while indexes are built, restarts in between: the entries equal the documents, and a filter finds the same
// documents with the indexes as without.
TEST_F(IndexesTest, EntriesEqualTheDocumentsAfterRandomWritesAndRestarts) {
  CreateWholeChunk();
  std::mt19937 random(11);
  std::map<std::pair<std::string, int64_t>, bool> there;
  const auto write = [&](int writes) {
    for (int i = 0; i < writes; ++i) {
      const std::string k(1, static_cast<char>('a' + random() % 6));
      const int64_t id = static_cast<int64_t>(random() % 12);
      if (random() % 5 == 0) {
        EXPECT_TRUE(Update(k, id, "").ok());
        continue;
      }
      const std::string tags =
          random() % 2 == 0 ? StrCat("[", random() % 4, ", ", random() % 4, "]") : StrCat(random() % 4);
      EXPECT_TRUE(Update(k, id, StrCat(R"({"$set": {"n": )", random() % 9, R"(, "tags": )", tags, "}}"), true).ok());
    }
  };
  write(60);
  const std::vector<v1::Index> all = {Definition(1, R"({"n": 1})"), Definition(2, R"({"tags": -1, "n": 1})"),
                                      Definition(3, R"({"missing": 1})")};
  for (size_t count = 1; count <= all.size(); ++count) {
    std::thread writer([&] { write(60); });
    Set({all.begin(), all.begin() + static_cast<ptrdiff_t>(count)});
    writer.join();
    CheckEntries();
    Reopen();
    write(20);
    CheckEntries();
  }
  for (const char* filter :
       {R"({"n": 3})", R"({"tags": 2})", R"({"tags": {"$gt": 1, "$lt": 3}})", R"({"missing": null})",
        R"({"n": {"$in": [1, 2, 8]}})", R"({"tags": 1, "n": {"$gte": 4}})", R"({"n": {"$lt": 2}})"}) {
    const auto parsed = *document::Filter::Parse(Json(filter));
    v1::ShardScanRequest request;
    *request.mutable_route() = RouteTo();
    request.set_filter(Json(filter));
    request.mutable_search()->set_explain(true);
    v1::ShardScanResponse response;
    ASSERT_TRUE(Read(&ReadPath::Scan, request, &response).ok());
    ASSERT_EQ(response.plans().chosen_size(), 1);
    EXPECT_THAT(response.plans().chosen(0).ShortDebugString(), HasSubstr(R"("IXSCAN")")) << filter;
    std::vector<std::string> expected;
    const auto view = host_->store().View(kCopy);
    for (auto cursor = (*view)->Documents(kCopy, KeyRange()); cursor->Valid(); cursor->Next()) {
      if (parsed.Matches(cursor->document())) expected.emplace_back(cursor->document());
    }
    EXPECT_EQ(Find(filter), expected) << filter;
  }
}

}  // namespace
}  // namespace terrane::shard
