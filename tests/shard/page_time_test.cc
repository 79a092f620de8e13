// A page of a slow search ends in time, and the next one continues it.
#include "shard/read/page_time.h"

#include "document/pipeline/pipeline.h"
#include "shard/shard_fixture.h"
#include "support/clocks.h"

namespace terrane::shard {
namespace {

namespace v1 = terrane::v1;

class PageTimeTest : public ShardFixture {
 protected:
  static constexpr int kDocuments = 1000;

  void SetUp() override {
    clock_ = &shifted_;
    Open();
    CreateWholeChunk();
    std::vector<std::string> documents;
    documents.reserve(kDocuments);
    for (int id = 0; id < kDocuments; ++id)
      documents.push_back(StrCat(R"({"k": "a", "_id": )", id, R"(, "n": )", id, "}"));
    v1::ShardInsertResponse response;
    ASSERT_TRUE(Insert(InsertOf(documents, RouteTo()), &response).ok());
  }
  // Each time the search looks at the call, two seconds have passed.
  CallState Slow() {
    return {.deadline = shifted_.Now() + std::chrono::hours(1), .cancelled = [this] {
              shifted_.monotonic = shifted_.monotonic.load() + std::chrono::seconds(2);
              return false;
            }};
  }
  // Returns the pages.
  template <typename Response, typename Request, typename Ask>
  std::vector<Response> Pages(Request request, Ask ask) {
    *request.mutable_route() = RouteTo();
    std::vector<Response> pages;
    do {
      const absl::Status status = ask(request, &pages.emplace_back());
      EXPECT_EQ(status, absl::OkStatus());
      if (!status.ok()) break;
      request.set_resume(pages.back().resume());
    } while (!pages.back().done());
    EXPECT_GT(pages.size(), 1);
    return pages;
  }

  const std::string last_ = Json(StrCat(R"({"n": )", kDocuments - 1, "}"));
  testing::ShiftedClock shifted_;
};

TEST_F(PageTimeTest, EndsPagesOfScansCountsAndPipelines) {
  v1::ShardScanRequest scan;
  scan.set_filter(last_);
  const auto scanned = Pages<v1::ShardScanResponse>(
      scan, [&](const auto& in, auto* out) { return Read(&ReadPath::Scan, in, out, Slow()); });
  EXPECT_EQ(scanned.back().documents_size(), 1);

  v1::ShardCountRequest count;
  count.set_filter(Json(R"({"n": {"$gte": 0}})"));
  int64_t counted = 0;
  for (const auto& page : Pages<v1::ShardCountResponse>(
           count, [&](const auto&in, auto*out) { return Read(&ReadPath::Count, in, out, Slow()); }))
    counted += page.count();
  EXPECT_EQ(counted, kDocuments);

  v1::ShardAggregateRequest aggregate;
  aggregate.set_pipeline(query::Pipeline().ToBson());
  int results = 0;
  for (const auto& page : Pages<v1::ShardAggregateResponse>(
           aggregate, [&](const auto&in, auto*out) { return Read(&ReadPath::Aggregate, in, out, Slow()); }))
    results += page.documents_size();
  EXPECT_EQ(results, kDocuments);
}

TEST(SlowDocumentsTest, EndTheirPageBeforeTheDeadline) {
  testing::ShiftedClock clock;
  const CallState call{.deadline = clock.Now() + std::chrono::seconds(10)};
  PageTime time(call, &clock);
  while (!time.over()) {
    ASSERT_EQ(time.Visit(call), absl::OkStatus());
    clock.monotonic = clock.monotonic.load() + std::chrono::milliseconds(100);
  }
  EXPECT_LE(time.visited(), 12) << "a page gets a second";
}

TEST_F(PageTimeTest, EndsPagesOfChanges) {
  v1::ShardModifyManyRequest remove;
  remove.set_kind(v1::ShardModifyRequest::DELETE);
  remove.set_filter(last_);
  const auto pages = Pages<v1::ShardModifyManyResponse>(
      remove, [&](const auto& in, auto* out) { return Write(&WritePath::ModifyMany, in, out, Slow()); });
  EXPECT_EQ(pages.back().deleted(), 1);
}

class SelectionPagesTest : public PageTimeTest {
 protected:
  SelectionPagesTest() {
    request_.mutable_key()->clear_id();
    request_.mutable_progress();
  }
  // Returns whether another page follows.
  bool NextPage() {
    answer_.Clear();
    EXPECT_EQ(Write(&WritePath::Modify, request_, &answer_, Slow()), absl::OkStatus());
    *request_.mutable_progress() = answer_.progress();
    return answer_.has_progress();
  }
  void OtherPages() {
    for (int pages = 0; NextPage(); ++pages) ASSERT_LT(pages, kDocuments);
  }

  v1::ShardModifyRequest request_ = ModifyOf("a", 0, R"({"$inc": {"hits": 1}})");
  v1::ShardModifyResponse answer_;
};

TEST_F(SelectionPagesTest, KeepsTheFirstMatchOfEarlierPages) {
  request_.set_sort(Json(R"({"n": 1})"));
  ASSERT_TRUE(NextPage());
  OtherPages();
  EXPECT_TRUE(Get("a", 0).ends_with(R"("hits":1})")) << Get("a", 0);
}

TEST_F(SelectionPagesTest, AnUpsertFindsWhatWasInsertedBehindIt) {
  request_.set_filter(Json(R"({"k": "a", "n": -1})"));
  request_.set_upsert(true);
  ASSERT_TRUE(NextPage());
  ASSERT_TRUE(Insert(R"({"_id": -1, "k": "a", "n": -1})").ok());
  OtherPages();
  EXPECT_EQ(answer_.matched(), 1);
  EXPECT_EQ(answer_.upserted_id(), "");
}

TEST_F(SelectionPagesTest, AnOlderProxyGetsNoPages) {
  request_.set_filter(last_);
  request_.clear_progress();
  EXPECT_FALSE(NextPage());
  EXPECT_EQ(answer_.modified(), 1);
}

}  // namespace
}  // namespace terrane::shard
