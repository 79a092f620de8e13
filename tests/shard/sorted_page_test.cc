// Pages of documents in an order: together they are the sorted documents, however small the pages are, and whatever gives
// the order.
#include <gmock/gmock.h>

#include <random>
#include <set>

#include "document/filter.h"
#include "document/sort_order.h"
#include "shard/indexes_fixture.h"

namespace terrane::shard {
namespace {

namespace v1 = terrane::v1;
using ::testing::HasSubstr;

class SortedPageTest : public IndexesTest {
 protected:
  void InsertRandom(int from, int to) {
    std::vector<std::string> documents;
    for (int i = from; i < to; ++i) {
      const std::string tags =
          random_() % 3 == 0 ? StrCat("[", random_() % 5, ", ", random_() % 5, "]") : StrCat(random_() % 5);
      const std::string b = random_() % 5 == 0 ? "" : StrCat(", \"b\": ", random_() % 7);
      documents.push_back(StrCat("{\"_id\": ", i, ", \"k\": \"",
                                 std::string(1, static_cast<char>('a' + random_() % 26)), "\", \"a\": ", random_() % 4,
                                 b, ", \"tags\": ", tags, "}"));
    }
    v1::ShardInsertResponse response;
    ASSERT_TRUE(Insert(InsertOf(documents, RouteTo()), &response).ok());
  }

  // The chunk is asked for in three parts, as if it had been split.
  v1::ShardSortedRequest Request(std::string_view filter, std::string_view sort) {
    v1::ShardSortedRequest request;
    *request.mutable_route() = RouteTo();
    *request.mutable_route()->mutable_range() = ToProto(KeyRange{"", KeyOf("h")});
    for (const KeyRange& range : {KeyRange{KeyOf("q"), std::nullopt}, KeyRange{KeyOf("h"), KeyOf("q")}}) {
      *request.add_others() = RouteTo();
      *request.mutable_others()->rbegin()->mutable_range() = ToProto(range);
    }
    request.set_filter(Json(filter));
    request.set_sort(Json(sort));
    return request;
  }
  v1::ShardSortedResponse Page(const v1::ShardSortedRequest& request) {
    v1::ShardSortedResponse response;
    const absl::Status status = Read(&ReadPath::Sorted, request, &response);
    EXPECT_TRUE(status.ok()) << status;
    return response;
  }
  // All pages, with a few documents each.
  std::vector<std::string> Pages(v1::ShardSortedRequest request) {
    std::vector<std::string> documents;
    while (true) {
      request.set_limit(1 + static_cast<int64_t>(random_() % 5));
      const v1::ShardSortedResponse page = Page(request);
      EXPECT_FALSE(page.no_order());
      for (const v1::SortedDocument& document : page.documents()) documents.push_back(document.document());
      if (page.done() || page.no_order() || !page.has_reached()) return documents;
      *request.mutable_order() = page.order();
      *request.mutable_after() = page.reached();
    }
  }

  std::mt19937 random_{11};
};

TEST_F(SortedPageTest, PagesEqualAFullSort) {
  CreateWholeChunk();
  InsertRandom(0, 300);
  const std::vector<std::string> filters = {"{}",
                                            R"({"a": 2})",
                                            R"({"a": {"$in": [1, 3]}})",
                                            R"({"b": {"$gte": 2, "$lt": 6}})",
                                            R"({"tags": 3})",
                                            R"({"a": 1, "tags": {"$gt": 1}})",
                                            R"({"k": "c"})",
                                            R"({"k": {"$gt": "f"}})",
                                            R"({"_id": {"$in": [5, 6, 7, 999]}})"};
  const std::vector<std::string> sorts = {
      R"({"b": 1})",           R"({"b": -1})", R"({"a": 1, "b": -1})",    R"({"tags": 1})",
      R"({"tags": -1})",       R"({"k": 1})",  R"({"k": -1, "_id": -1})", R"({"_id": 1})",
      R"({"b": 1, "tags": 1})"};
  const std::vector<std::vector<v1::Index>> sets = {
      {},
      {Definition(1, R"({"b": 1})"), Definition(2, R"({"tags": 1})")},
      {Definition(3, R"({"a": 1, "b": -1})"), Definition(4, R"({"a": 1, "tags": 1, "b": 1})")},
  };
  for (const std::vector<v1::Index>& indexes : sets) {
    if (!indexes.empty()) Set(indexes);
    for (const std::string& filter_text : filters) {
      const std::vector<std::string> all = Find(filter_text);
      for (const std::string& sort_text : sorts) {
        SCOPED_TRACE(StrCat(indexes.size(), " indexes, filter ", filter_text, ", sort ", sort_text));
        const auto sort = *document::SortOrder::Parse(Json(sort_text));
        const std::vector<std::string> pages = Pages(Request(filter_text, sort_text));
        ASSERT_EQ(std::multiset<std::string>(pages.begin(), pages.end()),
                  std::multiset<std::string>(all.begin(), all.end()));
        ASSERT_TRUE(std::ranges::is_sorted(
            pages, [&](const std::string& a, const std::string& b) { return sort.Compare(a, b) < 0; }));
      }
    }
  }
}

TEST_F(SortedPageTest, AnIndexServesAHintAndOthersAreRefused) {
  CreateWholeChunk();
  InsertRandom(0, 20);
  Set({Definition(1, R"({"b": 1})")});
  v1::ShardSortedRequest request = Request("{}", R"({"b": 1})");
  request.set_hint("i1");
  EXPECT_EQ(Page(request).documents_size(), 20);
  request.set_hint("i2");
  v1::ShardSortedResponse response;
  EXPECT_THAT(Read(&ReadPath::Sorted, request, &response).ToString(), HasSubstr("hint: there is no index \"i2\""));
}

TEST_F(SortedPageTest, AsksForEachChunkAloneWhenOneIsElsewhere) {
  CreateWholeChunk();
  InsertRandom(0, 20);
  v1::ShardSortedRequest request = Request("{}", R"({"k": 1})");
  request.mutable_others(1)->set_token(request.route().token() - 1);
  const v1::ShardSortedResponse page = Page(request);
  EXPECT_TRUE(page.not_together());
  EXPECT_EQ(page.documents_size(), 0);
}

}  // namespace
}  // namespace terrane::shard
