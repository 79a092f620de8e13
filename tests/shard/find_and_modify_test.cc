// Changes that return their document, and several operations in one call.
#include "net/rpc/status.h"
#include "shard/jobs/retention.h"
#include "shard/shard_fixture.h"

namespace terrane::shard {
namespace {

namespace v1 = terrane::v1;
using BulkPart = v1::ShardBulkRequest::Operation;

constexpr char kTestSession[] = "0123456789abcdef";

class AnswersTest : public ShardFixture {
 protected:
  void SetUp() override {
    ShardFixture::SetUp();
    CreateWholeChunk();
    RaiseLevel();
  }
  void TearDown() override {
    ExpectSoundCopy();
    ShardFixture::TearDown();
  }
  void RaiseLevel() {
    v1::ShardEntry entry;
    entry.mutable_raise_level()->set_level(kFeatureLevel);
    Propose(std::move(entry));
    ASSERT_EQ(host_->applier().feature_level(), kFeatureLevel);
  }

  // `id` 0: the shard chooses a document under the key. An empty `k`: it searches the whole range.
  static v1::ShardFindAndModifyRequest RequestOf(std::string_view k, int64_t id, std::string_view filter,
                                                 std::string_view update, int64_t statement) {
    v1::ShardFindAndModifyRequest request;
    *request.mutable_route() = RouteTo();
    if (!k.empty()) request.mutable_key()->set_shard_key(KeyOf(k));
    if (id != 0) request.mutable_key()->set_id(IdOf(id));
    if (!filter.empty()) request.set_filter(Json(filter));
    if (update.empty()) {
      request.set_kind(v1::ShardModifyRequest::DELETE);
    } else {
      request.set_update(Json(update));
    }
    request.mutable_retry()->set_session(kTestSession);
    request.mutable_retry()->set_statement(statement);
    request.mutable_returned();
    return request;
  }
  absl::StatusOr<v1::ShardFindAndModifyResponse> Run(const v1::ShardFindAndModifyRequest& request) {
    v1::ShardFindAndModifyResponse response;
    absl::Status status = Write(&WritePath::FindAndModify, request, &response);
    if (!status.ok()) return status;
    return response;
  }
  // The returned document; "none" if there was no document, "" if nothing matched.
  std::string Returned(const v1::ShardFindAndModifyRequest& request) {
    const auto response = Run(request);
    if (!response.ok()) return response.status().ToString();
    if (!response->has_answer()) return "";
    return response->answer().found() ? ToJson(response->answer().document()) : "none";
  }

  static BulkPart Part(BulkPart::Kind kind, std::string_view k, int64_t id, std::string_view filter,
                       std::string_view update) {
    BulkPart part;
    part.set_kind(kind);
    part.mutable_key()->set_shard_key(KeyOf(k));
    part.mutable_key()->set_id(IdOf(id));
    if (!filter.empty()) part.set_filter(Json(filter));
    if (!update.empty()) part.set_update(Json(update));
    return part;
  }
  static v1::ShardBulkRequest BulkOf(const std::vector<BulkPart>& parts, bool ordered = true) {
    v1::ShardBulkRequest request;
    *request.mutable_route() = RouteTo();
    request.set_session(kTestSession);
    request.set_ordered(ordered);
    for (const BulkPart& part : parts) {
      *request.add_operations() = part;
      request.mutable_operations()->rbegin()->set_statement(1000 + request.operations_size());
    }
    return request;
  }
  // "matched/modified/deleted/inserted", or the code, of each outcome.
  std::string Bulk(const v1::ShardBulkRequest& request) {
    v1::ShardBulkResponse response;
    const absl::Status status = Write(&WritePath::Bulk, request, &response);
    if (!status.ok()) return status.ToString();
    std::string all;
    for (const auto& outcome : response.outcomes()) {
      StrAppend(&all, all.empty() ? "" : " ");
      if (outcome.code() != 0) {
        StrAppend(&all, "error ", outcome.code());
      } else {
        StrAppend(&all, outcome.matched(), "/", outcome.modified(), "/", outcome.deleted(), "/", outcome.inserted());
      }
    }
    return all;
  }
};

TEST_F(AnswersTest, ReturnsTheDocumentOfTheChange) {
  struct Case {
    const char* name;
    std::string_view k;
    int64_t id;
    std::string_view filter, update;
    bool after;
    std::string_view projection;
    std::string_view returned, stored;
  };
  const Case cases[] = {
      {"before", "a", 1, "", R"({"$inc": {"n": 1}})", false, "", R"({"_id":1,"k":"a","n":0})",
       R"({"_id":1,"k":"a","n":1})"},
      {"after", "a", 1, "", R"({"$inc": {"n": 1}})", true, "", R"({"_id":1,"k":"a","n":1})",
       R"({"_id":1,"k":"a","n":1})"},
      {"projected", "a", 1, "", R"({"$inc": {"n": 1}})", true, R"({"n": 1, "_id": 0})", R"({"n":1})",
       R"({"_id":1,"k":"a","n":1})"},
      {"computed", "a", 1, "", R"({"$inc": {"n": 1}})", true, R"({"next": {"$add": ["$n", 1]}})",
       R"({"_id":1,"next":2})", R"({"_id":1,"k":"a","n":1})"},
      {"unchanged", "a", 1, "", R"({"$set": {"n": 0}})", true, "", R"({"_id":1,"k":"a","n":0})",
       R"({"_id":1,"k":"a","n":0})"},
      {"deleted", "a", 1, "", "", true, "", R"({"_id":1,"k":"a","n":0})", ""},
      {"no match", "a", 1, R"({"n": 5})", R"({"$inc": {"n": 1}})", false, "", "", R"({"_id":1,"k":"a","n":0})"},
      {"chosen under the key", "a", 0, R"({"n": 0})", R"({"$inc": {"n": 1}})", true, "", R"({"_id":1,"k":"a","n":1})",
       R"({"_id":1,"k":"a","n":1})"},
      {"searched", "", 0, R"({"n": 0})", R"({"$inc": {"n": 1}})", true, "", R"({"_id":1,"k":"a","n":1})",
       R"({"_id":1,"k":"a","n":1})"},
      {"searched and deleted", "", 0, R"({"n": 0})", "", false, R"({"k": 1})", R"({"_id":1,"k":"a"})", ""},
      {"searched in vain", "", 0, R"({"n": 5})", "", false, "", "", R"({"_id":1,"k":"a","n":0})"},
  };
  int64_t statement = 0;
  for (const Case& c : cases) {
    ASSERT_TRUE(Insert(R"({"_id": 1, "k": "a", "n": 0})").ok()) << c.name;
    auto request = RequestOf(c.k, c.id, c.filter, c.update, ++statement);
    request.mutable_returned()->set_after(c.after);
    if (!c.projection.empty()) request.mutable_returned()->set_projection(Json(c.projection));
    EXPECT_EQ(Returned(request), c.returned) << c.name;
    EXPECT_EQ(Get("a", 1), c.stored) << c.name;
    // Others change it, or it is gone. The answer stays the first one.
    if (c.returned.empty()) {
      ASSERT_TRUE(Modify(ModifyOf("a", 1, "")).ok());
      continue;
    }
    const bool is_there = !c.stored.empty();
    if (is_there) {
      ASSERT_TRUE(Modify(ModifyOf("a", 1, R"({"$set": {"n": 77}})")).ok());
    }
    EXPECT_EQ(Returned(request), c.returned) << c.name << ", repeated";
    EXPECT_EQ(Get("a", 1), is_there ? R"({"_id":1,"k":"a","n":77})" : "") << c.name;
    if (is_there) {
      ASSERT_TRUE(Modify(ModifyOf("a", 1, "")).ok());
    }
    EXPECT_EQ(Returned(request), c.returned) << c.name << ", repeated after the document was deleted";
  }
}

TEST_F(AnswersTest, ReturnsTheElementThatTheFilterHasMatched) {
  ASSERT_TRUE(Insert(R"({"_id": 1, "k": "a", "n": [1, 2, 3]})").ok());
  auto request = RequestOf("a", 1, R"({"n": 2})", R"({"$set": {"n.$": 7}})", 1);
  request.mutable_returned()->set_projection(Json(R"({"n.$": 1})"));
  EXPECT_EQ(Returned(request), R"({"_id":1,"n":[2]})");
  EXPECT_EQ(Get("a", 1), R"({"_id":1,"k":"a","n":[1,7,3]})");
}

TEST_F(AnswersTest, FiltersOfChangesKnowTheTimeOfTheRequest) {
  ASSERT_TRUE(Insert(R"({"_id": 1, "k": "a", "n": 0})").ok());
  const std::string_view due = R"({"$expr": {"$eq": [{"$toLong": "$$NOW"}, 1000]}})";
  auto request = RequestOf("a", 1, due, R"({"$inc": {"n": 1}})", 1);
  request.set_now_ms(1000);
  EXPECT_EQ(Returned(request), R"({"_id":1,"k":"a","n":0})");
  auto searching = RequestOf("", 0, due, R"({"$inc": {"n": 1}})", 2);
  searching.set_now_ms(1000);
  EXPECT_EQ(Returned(searching), R"({"_id":1,"k":"a","n":1})");
  BulkPart part = Part(BulkPart::UPDATE, "a", 1, due, R"({"$inc": {"n": 1}})");
  part.set_now_ms(1000);
  EXPECT_EQ(Bulk(BulkOf({part})), "1/1/0/0");
  auto timeless = RequestOf("a", 1, due, R"({"$inc": {"n": 1}})", 3);
  EXPECT_EQ(MessageOf(Run(timeless).status()), "filter operator $expr does not support $$NOW and $rand here");
}

TEST_F(AnswersTest, ChangesNothingWhenTheProjectionFails) {
  ASSERT_TRUE(Insert(R"({"_id": 1, "k": "a", "n": 0})").ok());
  auto request = RequestOf("a", 1, "", R"({"$set": {"m": 7}})", 1);
  request.mutable_returned()->set_projection(Json(R"({"x": {"$divide": [1, "$n"]}})"));
  const absl::Status status = Run(request).status();
  EXPECT_TRUE(absl::IsInvalidArgument(status)) << status;
  EXPECT_EQ(rpc::ReasonOf(status), v1::ErrorDetail::BAD_FILTER);
  EXPECT_EQ(Get("a", 1), R"({"_id":1,"k":"a","n":0})");
}

TEST_F(AnswersTest, ReturnsWhatAnUpsertHasInserted) {
  auto before = RequestOf("a", 1, R"({"k": "a", "_id": 1})", R"({"$inc": {"n": 1}})", 1);
  before.set_upsert(true);
  EXPECT_EQ(Returned(before), "none");
  EXPECT_EQ(Returned(before), "none") << "repeated, although there is one now";
  EXPECT_EQ(ToJson(Run(before)->upserted_id()), R"({"_id":1})");
  auto after = RequestOf("b", 0, R"({"k": "b"})", R"({"$inc": {"n": 1}, "$setOnInsert": {"_id": 2}})", 2);
  after.set_upsert(true);
  after.mutable_returned()->set_after(true);
  EXPECT_EQ(Returned(after), R"({"_id":2,"k":"b","n":1})");
  EXPECT_EQ(Returned(after), R"({"_id":2,"k":"b","n":1})");
  EXPECT_EQ(Get("b", 2), R"({"_id":2,"k":"b","n":1})");
}

TEST_F(AnswersTest, ChangesTheFirstDocumentUnderAKeyInASortOrder) {
  for (const char* json : {R"({"_id": 1, "k": "a", "n": 2})", R"({"_id": 2, "k": "a", "n": 1})",
                           R"({"_id": 3, "k": "a", "n": 3})", R"({"_id": 4, "k": "b", "n": 0})"}) {
    ASSERT_TRUE(Insert(json).ok());
  }
  auto least = RequestOf("a", 0, R"({"done": {"$exists": false}})", R"({"$set": {"done": true}})", 1);
  least.set_sort(Json(R"({"n": 1})"));
  auto greatest = least;
  greatest.set_sort(Json(R"({"n": -1})"));
  greatest.mutable_retry()->set_statement(2);
  for (int attempt = 0; attempt < 2; ++attempt) {
    EXPECT_EQ(Returned(least), R"({"_id":2,"k":"a","n":1})");
    EXPECT_EQ(Returned(greatest), R"({"_id":3,"k":"a","n":3})");
  }
  auto upsert = RequestOf("a", 0, R"({"k": "a", "n": 7})", R"({"$setOnInsert": {"_id": 7}})", 3);
  upsert.set_sort(Json(R"({"n": 1})"));
  upsert.set_upsert(true);
  EXPECT_EQ(Returned(upsert), "none");
  EXPECT_EQ(Get("a", 7), R"({"_id":7,"k":"a","n":7})");
}

TEST_F(AnswersTest, FindsTheFirstDocumentOfARangeAndChangesItWhileItIsTheFirst) {
  for (const char* json :
       {R"({"_id": 1, "k": "a", "n": 2})", R"({"_id": 2, "k": "b", "n": 1})", R"({"_id": 3, "k": "c", "n": 1})"}) {
    ASSERT_TRUE(Insert(json).ok());
  }
  v1::ShardFindFirstRequest search;
  *search.mutable_route() = RouteTo();
  search.set_filter(Json(R"({"n": {"$lt": 5}})"));
  search.set_sort(Json(R"({"n": 1})"));
  search.mutable_retry()->set_session(kTestSession);
  search.mutable_retry()->set_statement(1);
  v1::ShardFindFirstResponse first;
  ASSERT_TRUE(Read(&ReadPath::FindFirst, search, &first).ok());
  EXPECT_TRUE(first.done());
  EXPECT_EQ(first.first().shard_key(), KeyOf("b")) << "of two equal ones the one with the lesser key";
  EXPECT_EQ(first.first().id(), IdOf(2));

  auto change = RequestOf("b", 2, R"({"n": {"$lt": 5}})", R"({"$inc": {"n": 10}})", 1);
  change.set_sort(search.sort());
  change.set_sort_key(first.sort_key());
  ASSERT_TRUE(Modify(ModifyOf("b", 2, R"({"$set": {"n": 2}})")).ok());
  EXPECT_EQ(Returned(change), "") << "it has another place in the order now";
  ASSERT_TRUE(Modify(ModifyOf("b", 2, R"({"$set": {"n": 1}})")).ok());
  EXPECT_EQ(Returned(change), R"({"_id":2,"k":"b","n":1})");

  // A repeated write searches again, and must find the document that it has changed.
  first.Clear();
  ASSERT_TRUE(Read(&ReadPath::FindFirst, search, &first).ok());
  EXPECT_TRUE(first.changed());
  EXPECT_EQ(first.first().shard_key(), KeyOf("b"));
  change.clear_sort_key();
  EXPECT_EQ(Returned(change), R"({"_id":2,"k":"b","n":1})");
  EXPECT_EQ(Get("b", 2), R"({"_id":2,"k":"b","n":11})");

  search.mutable_retry()->set_statement(2);
  first.Clear();
  ASSERT_TRUE(Read(&ReadPath::FindFirst, search, &first).ok());
  EXPECT_FALSE(first.changed());
  EXPECT_EQ(first.first().id(), IdOf(3));
  search.set_filter(Json(R"({"n": 100})"));
  first.Clear();
  ASSERT_TRUE(Read(&ReadPath::FindFirst, search, &first).ok());
  EXPECT_FALSE(first.has_first());
  search.set_sort(Json(R"({"n": 2})"));
  EXPECT_TRUE(absl::IsInvalidArgument(Read(&ReadPath::FindFirst, search, &first)));
}

// A write without a document to return has stored none.
TEST_F(AnswersTest, RefusesTheRetryIdOfAnotherWrite) {
  ASSERT_TRUE(Insert(R"({"_id": 1, "k": "a", "n": 0})").ok());
  auto plain = ModifyOf("a", 1, R"({"$inc": {"n": 1}})");
  const auto returning = RequestOf("a", 1, "", R"({"$inc": {"n": 1}})", 1);
  *plain.mutable_retry() = returning.retry();
  ASSERT_TRUE(Modify(plain).ok());
  EXPECT_TRUE(absl::IsInvalidArgument(Run(returning).status()));
  const auto other = RequestOf("a", 1, "", R"({"$inc": {"n": 1}})", 2);
  ASSERT_TRUE(Run(other).ok());
  *plain.mutable_retry() = other.retry();
  EXPECT_TRUE(absl::IsInvalidArgument(Modify(plain).status()));
  EXPECT_EQ(Get("a", 1), R"({"_id":1,"k":"a","n":2})");
}

TEST_F(AnswersTest, NamesAWrongProjection) {
  ASSERT_TRUE(Insert(R"({"_id": 1, "k": "a", "n": 0})").ok());
  auto request = RequestOf("a", 1, "", R"({"$inc": {"n": 1}})", 1);
  request.mutable_returned()->set_projection(Json(R"({"n": 1, "k": 0})"));
  EXPECT_TRUE(absl::IsInvalidArgument(Run(request).status()));
  request.clear_key();
  EXPECT_TRUE(absl::IsInvalidArgument(Run(request).status()));
  EXPECT_EQ(Get("a", 1), R"({"_id":1,"k":"a","n":0})");
}

// Both the stored document and the answer have the greatest size.
TEST_F(AnswersTest, ReturnsDocumentsOfTheGreatestSize) {
  constexpr size_t kBlob = (16 << 20) - 100;
  const std::string update =
      document::Builder().Append("$set", document::Builder().Append("blob", std::string(kBlob, 'x'))).Finish();
  ASSERT_TRUE(Insert(R"({"_id": 1, "k": "a"})").ok());
  for (int64_t statement : {1, 2}) {
    auto request = RequestOf("a", 1, "", R"({"$set": {}})", statement);
    request.set_update(update);
    request.mutable_returned()->set_after(true);
    for (int attempt = 0; attempt < 2; ++attempt) {
      const auto response = Run(request);
      ASSERT_TRUE(response.ok()) << response.status();
      EXPECT_GT(response->answer().document().size(), kBlob);
    }
  }
}

// Expiry must not log the answers. Together these would exceed the limit of an entry.
TEST_F(AnswersTest, ExpiresLargeAnswers) {
  const std::string update =
      document::Builder().Append("$set", document::Builder().Append("blob", std::string(7 << 20, 'x'))).Finish();
  ASSERT_TRUE(Insert(R"({"_id": 1, "k": "a"})").ok());
  constexpr int kAnswers = 9;
  for (int64_t statement = 1; statement <= kAnswers; ++statement) {
    auto request = RequestOf("a", 1, "", R"({"$set": {}})", statement);
    request.set_update(update);
    request.mutable_returned()->set_after(true);
    ASSERT_TRUE(Run(request).ok());
  }
  const uint64_t before = host_->store().AppliedPosition().value();
  RetentionOptions options;
  options.retry_bytes_per_step = 30 << 20;
  Retention retention(&host_->core(), options);
  const WallTime later = Clock::System()->Wall() + std::chrono::hours(1);
  EXPECT_EQ(retention.ExpireRetries(later), 5u) << "the bytes of a step are limited";
  EXPECT_TRUE(retention.HasMoreToExpire());
  EXPECT_EQ(retention.ExpireRetries(later), 4u);
  const auto view = host_->store().View();
  for (uint64_t position = before + 1; position <= host_->store().AppliedPosition().value(); ++position) {
    const auto entry = view->GetOplog(Position(position));
    ASSERT_TRUE(entry.ok()) << entry.status();
    if (*entry) {
      EXPECT_LT((*entry)->size(), 4096u);
    }
  }
}

TEST_F(AnswersTest, RunsOperationsInTheirOrder) {
  const auto request = BulkOf({
      Part(BulkPart::UPDATE, "a", 1, R"({"n": 2})", R"({"$set": {"late": true}})"),  // finds nothing yet
      Part(BulkPart::INSERT, "a", 1, "", R"({"_id": 1, "k": "a", "n": 1})"),
      Part(BulkPart::UPDATE, "a", 1, "", R"({"$inc": {"n": 1}})"),
      Part(BulkPart::UPDATE, "a", 1, "", R"({"$set": {"n": 2}})"),
      Part(BulkPart::REPLACE, "b", 2, R"({"_id": 2, "k": "b"})", R"({"new": true})"),
      Part(BulkPart::INSERT, "c", 3, "", R"({"_id": 3, "k": "c"})"),
      Part(BulkPart::DELETE, "c", 3, "", ""),
      Part(BulkPart::INSERT, "c", 3, "", R"({"_id": 3, "k": "c", "again": true})"),
  });
  const std::string outcomes = "0/0/0/0 0/0/0/1 1/1/0/0 1/0/0/0 0/0/0/0 0/0/0/1 1/0/1/0 0/0/0/1";
  EXPECT_EQ(Bulk(request), outcomes);
  // The first operation would find something now.
  EXPECT_EQ(Bulk(request), outcomes) << "repeated";
  EXPECT_EQ(Get("a", 1), R"({"_id":1,"k":"a","n":2})");
  EXPECT_EQ(Get("b", 2), "");
  EXPECT_EQ(Get("c", 3), R"({"_id":3,"k":"c","again":true})");
}

TEST_F(AnswersTest, EndsAnOrderedBulkAtTheFirstError) {
  std::vector<BulkPart> parts = {
      Part(BulkPart::INSERT, "a", 1, "", R"({"_id": 1, "k": "a", "n": "text"})"),
      Part(BulkPart::UPDATE, "a", 1, "", R"({"$inc": {"n": 1}})"),
      Part(BulkPart::INSERT, "a", 1, "", R"({"_id": 1, "k": "a"})"),
      Part(BulkPart::INSERT, "b", 2, "", R"({"_id": 2, "k": "b"})"),
  };
  EXPECT_EQ(Bulk(BulkOf(parts)), "0/0/0/1 error 3");
  EXPECT_EQ(Get("b", 2), "");
  EXPECT_EQ(Bulk(BulkOf(parts)), "0/0/0/1 error 3") << "repeated";
  EXPECT_EQ(Bulk(BulkOf(parts, /*ordered=*/false)), "0/0/0/1 error 3 error 6 0/0/0/1");
  EXPECT_EQ(Get("b", 2), R"({"_id":2,"k":"b"})");
}

TEST_F(AnswersTest, UpsertsInABulk) {
  BulkPart upsert = Part(BulkPart::UPDATE, "a", 1, R"({"_id": 1, "k": "a"})", R"({"$inc": {"n": 1}})");
  upsert.set_upsert(true);
  BulkPart excluded = Part(BulkPart::UPDATE, "a", 1, R"({"_id": 1, "k": "a", "n": 7})", R"({"$inc": {"n": 1}})");
  excluded.set_upsert(true);
  EXPECT_EQ(Bulk(BulkOf({upsert, upsert, excluded})), "0/0/0/1 1/1/0/0 error 6");
  EXPECT_EQ(Get("a", 1), R"({"_id":1,"k":"a","n":2})");
}

// The operations after the cut are for another request.
TEST_F(AnswersTest, CutsABulkWhoseChangesAreLarge) {
  const std::string update =
      document::Builder().Append("$set", document::Builder().Append("blob", std::string(5 << 20, 'x'))).Finish();
  std::vector<BulkPart> parts;
  for (int id = 1; id <= 5; ++id) {
    ASSERT_TRUE(Insert(StrCat(R"({"_id":)", id, R"(,"k":"a"})")).ok());
    parts.push_back(Part(BulkPart::UPDATE, "a", id, "", ""));
    parts.back().set_update(update);
  }
  EXPECT_EQ(Bulk(BulkOf(parts)), "1/1/0/0 1/1/0/0");
}

// Older replicas of the shard would not know what the retry records contain.
TEST_F(AnswersTest, NeedsTheFeatureLevel) {
  host_.reset();
  std::filesystem::remove_all(directory_ / "data");
  std::filesystem::remove_all(directory_ / "raft");
  Open();
  CreateWholeChunk();
  ASSERT_TRUE(Insert(R"({"_id": 1, "k": "a", "n": 0})").ok());
  const auto request = RequestOf("a", 1, "", R"({"$inc": {"n": 1}})", 1);
  const auto bulk = BulkOf({Part(BulkPart::DELETE, "a", 1, "", "")});
  EXPECT_TRUE(absl::IsUnavailable(Run(request).status())) << "the cluster's level is not known yet";
  host_->proposer().SetClusterLevel(kAnswersLevel - 1);
  const absl::Status refused = Run(request).status();
  EXPECT_TRUE(absl::IsFailedPrecondition(refused)) << refused;
  v1::ShardBulkResponse response;
  EXPECT_TRUE(absl::IsFailedPrecondition(Write(&WritePath::Bulk, bulk, &response)));
  EXPECT_EQ(Get("a", 1), R"({"_id":1,"k":"a","n":0})");
  RaiseLevel();
  EXPECT_EQ(Returned(request), R"({"_id":1,"k":"a","n":0})");
}

}  // namespace
}  // namespace terrane::shard
