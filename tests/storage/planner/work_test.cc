// How much ordinary queries read.
#include <gtest/gtest.h>

#include <algorithm>

#include "common/base/strings.h"
#include "copies.h"
#include "document/builder.h"
#include "document/documents.h"

namespace terrane::search {
namespace {

struct Budget {
  const char* filter;
  int64_t matches;
  int64_t entries;  // at most, like the documents
  int64_t documents;
  const char* sort = "";
  int64_t limit = 0;
};

class WorkTest : public testing::Test {
 protected:
  void Fill(std::string_view shard_key) {
    std::vector<std::string> orders;
    for (int n = 0; n < 5000; ++n) {
      const char* const status = n % 100 == 1 ? "new" : n % 10 == 2 ? "paid" : "done";
      orders.push_back(document::Doc(
          StrCat(R"({"_id": )", n, R"(, "tenant": )", n % 5, R"(, "user": )", n / 5, R"(, "status": ")", status,
                 R"(", "created": )", n, R"(, "total": )", n * 7 % 5000, R"(, "name": "n)", n, R"(", "tags": ["all", )",
                 n % 500, R"(], "items": [{"sku": )", n % 50, R"(, "qty": )", n / 50,
                 R"(}, {"sku": -1, "qty": 0}], "plain": )", n % 10, n % 250 == 0 ? R"(, "coupon": 1})" : "}")));
    }
    copy_ = NewCopy(&store_,
                    SchemaOf(shard_key, {IndexOf(R"({"status": 1, "created": -1})"), IndexOf(R"({"total": 1})"),
                                         IndexOf(R"({"tenant": 1, "user": 1})"), IndexOf(R"({"name": -1})"),
                                         IndexOf(R"({"tags": 1})"), IndexOf(R"({"items.sku": 1, "items.qty": 1})"),
                                         IndexOf(R"({"coupon": 1})", /*sparse=*/true)}),
                    orders);
  }

  void Check(std::initializer_list<Budget> budgets, Query::Needs needs = Query::Needs::kDocuments,
             const char* distinct = "") const {
    for (const Budget& budget : budgets) {
      Query query = QueryOf(budget.filter, budget.sort);
      query.limit = budget.limit;
      query.needs = needs;
      query.distinct = distinct;
      const Work work = RunSearch(MakePlans(query, copy_.schema), copy_.source);
      const v1::PlanStage& chosen = work.plans.chosen(0);
      SCOPED_TRACE(StrCat(budget.filter, " ", budget.sort, distinct, "\n", chosen.ShortDebugString()));
      EXPECT_EQ(work.matches, budget.matches);
      EXPECT_LE(EntriesRead(chosen), budget.entries);
      EXPECT_LE(DocumentsRead(chosen), budget.documents);
      EXPECT_GE(EntriesRead(chosen) + DocumentsRead(chosen), budget.matches);
      for (const v1::PlanStage& trial : work.plans.rejected())
        EXPECT_LE(EntriesRead(trial) + DocumentsRead(trial), 2 * (budget.entries + budget.documents) + 250)
            << trial.ShortDebugString();
    }
  }

  storage::MemoryStore store_{{}};
  Copy copy_;
};

TEST_F(WorkTest, FirstOfEachValue) {
  Fill(R"({"_id": 1})");
  Check({{"{}", 3, 7, 3, R"({"status": 1, "created": -1})"},
         {R"({"plain": {"$gt": 4}})", 5, 25, 10, R"({"tenant": 1, "user": 1})"}},
        Query::Needs::kFirstOfValues);
}

TEST_F(WorkTest, Filters) {
  Fill(R"({"_id": "hashed"})");
  Check({
      {R"({"_id": {"$in": [1, 70, 4000, -1]}})", 3, 0, 4},
      {R"({"total": 70})", 1, 1, 1},
      {R"({"total": {"$in": []}})", 0, 0, 0},
      {R"({"total": {"$in": [7, 2000, 4000]}})", 3, 7, 3},
      {R"({"total": {"$not": {"$gte": 10}}})", 10, 12, 10},
      {R"({"total": {"$type": "string"}})", 0, 0, 0},
      {R"({"total": {"$exists": false}})", 0, 0, 0},
      {R"({"status": "done", "total": {"$gte": 500, "$lt": 510}})", 8, 10, 10},
      {R"({"status": {"$nin": ["done", "paid"]}})", 50, 55, 50},
      {R"({"status": {"$ne": "done"}, "created": {"$lt": 100}})", 11, 20, 11},
      {R"({"status": {"$exists": true}, "created": {"$lt": 10}})", 10, 20, 10},
      {R"({"name": {"$regex": "^n123"}})", 11, 15, 11},
      {R"({"name": {"$regex": "999$"}})", 5, 5000, 5},
      {R"({"coupon": {"$exists": true}})", 20, 20, 20},
      {R"({"tags": {"$all": ["all", 7]}})", 10, 10, 10},
      {R"({"items": {"$elemMatch": {"sku": 7, "qty": {"$lt": 3}}}})", 3, 3, 3},
      {R"({"items": {"$elemMatch": {"sku": 7, "qty": {"$gte": 50, "$lt": 53}}}})", 3, 3, 3},
      {R"({"$or": [{"total": {"$lt": 5}}, {"tags": 7}, {"_id": 9}]})", 16, 15, 16},
      {R"({"status": "done", "$or": [{"created": 5}, {"name": "n6"}]})", 2, 2, 2},
      {R"({"$expr": {"$or": [{"$gt": [5, "$total"]}, {"$eq": ["$name", "n6"]}]}})", 6, 6, 6},
      {R"({"total": {"$gte": 10}})", 4990, 0, 5000},
      {R"({"status": "done"})", 1, 250, 10, "", 1},
  });
}

TEST_F(WorkTest, Sorts) {
  Fill(R"({"_id": 1})");
  Check({
      {"{}", 20, 0, 20, R"({"_id": -1})", 20},
      {"{}", 20, 20, 20, R"({"total": -1})", 20},
      {"{}", 20, 21, 21, R"({"total": -1, "_id": 1})", 20},
      {R"({"status": "done"})", 20, 20, 20, R"({"created": 1})", 20},
      {R"({"status": {"$in": ["new", "paid"]}})", 20, 22, 20, R"({"created": -1})", 20},
      {R"({"plain": 3})", 20, 200, 200, R"({"total": 1})", 20},
      {R"({"tags": 7})", 5, 10, 10, R"({"total": 1})", 5},
      {R"({"tags": 7})", 1, 10, 10, R"({"plain": 1})", 1},
      {R"({"tags": "all"})", 5, 5, 5, R"({"total": 1})", 5},
      {R"({"$or": [{"total": {"$gt": 3000}}, {"total": 3000, "_id": {"$gt": 9}}]})", 20, 22, 22,
       R"({"total": 1, "_id": 1})", 20},
  });
}

TEST_F(WorkTest, ASortByALongArrayDoesNotReadItForEachElement) {
  std::vector<std::string> series;
  for (int n = 0; n < 2000; ++n) {
    document::ArrayBuilder values;
    for (int i = 0; i < (n < 3 ? 300 : 1); ++i) values.Add(document::Value::Int32(n < 3 ? i * 3 + n : 1000 + n));
    series.push_back(document::Builder().Append("_id", n).Append("odd", n % 2).Append("values", values).Finish());
  }
  copy_ = NewCopy(&store_, SchemaOf(R"({"_id": 1})", {IndexOf(R"({"values": 1})")}), series);
  Check({{"{}", 5, 910, 10, R"({"values": 1})", 5}, {R"({"odd": 1})", 5, 910, 15, R"({"values": 1})", 5}});
}

TEST_F(WorkTest, CountsAndDistinctValues) {
  Fill(R"({"_id": 1})");
  Check({{R"({"status": "paid"})", 500, 500, 0},
         {R"({"total": {"$lt": 2000}})", 2000, 2000, 0},
         {R"({"tags": {"$in": [1, 2]}})", 20, 20, 0}},
        Query::Needs::kCount);
  Check({{"{}", 3, 6, 3}}, Query::Needs::kDistinctElements, "status");
  Check({{"{}", 50, 102, 51}}, Query::Needs::kDistinctElements, "items.sku");
  Check({{R"({"tenant": {"$gt": 1}})", 3, 6, 3}}, Query::Needs::kDistinctValues, "tenant");
}

TEST_F(WorkTest, OnlyIndexesThatMayReadLessAreTried) {
  const Schema schema = SchemaOf(
      R"({"_id": 1})", {IndexOf(R"({"a": 1, "b": 1})"), IndexOf(R"({"a": 1, "c": 1})"), IndexOf(R"({"b": 1})")});
  const auto tried = [&](std::string_view filter) {
    const auto plans = MakePlans(QueryOf(filter), schema);
    std::vector<ptrdiff_t> indexes;
    for (const Plan& plan : plans->candidates) {
      if (!plan.branches.empty()) indexes.push_back(plan.branches[0][0]->index - plans->schema.indexes.data());
    }
    std::ranges::sort(indexes);
    return indexes;
  };
  using Numbers = std::vector<ptrdiff_t>;
  EXPECT_EQ(tried(R"({"a": {"$gt": 1}})"), Numbers({0}));
  EXPECT_EQ(tried(R"({"a": 1, "b": {"$gt": 1}})"), Numbers({0}));
  EXPECT_EQ(tried(R"({"a": {"$gt": 1}, "b": {"$gt": 1}})"), Numbers({0, 2}));
  EXPECT_EQ(tried(R"({"a": 1, "b": {"$gt": 1}, "c": {"$gt": 1}})"), Numbers({0, 1}));
}

TEST_F(WorkTest, FiltersWithTheShardKey) {
  Fill(R"({"tenant": 1})");
  Check({
      {R"({"tenant": 2, "user": 700})", 1, 1, 1},
      {R"({"tenant": 2, "total": {"$lt": 50}})", 10, 50, 10},
      {R"({"tenant": {"$in": [3, 1, "never"]}, "plain": 1})", 500, 0, 2000},
      {R"({"tenant": {"$gt": 3}})", 1000, 0, 1000},
      {R"({"tenant": {"$in": []}})", 0, 0, 0},
      {R"({"tenant": 2, "_id": 1252.0})", 1, 0, 1},
      {R"({"tenant": 2, "_id": {"$in": [4997, 1102, 1107, 5]}})", 3, 0, 4},
      {R"({"tenant": 2, "_id": {"$in": []}})", 0, 0, 0},
      {R"({"tenant": 2, "_id": {"$gt": 4980}})", 4, 0, 12},
      {R"({"tenant": {"$in": [1, 2]}, "_id": {"$in": [1001, 3002]}})", 2, 0, 50},
      {R"({"_id": {"$in": [61, 1299, 2299]}})", 3, 0, 170},
      {R"({"tenant": 2})", 5, 0, 6, R"({"_id": -1})", 5},
  });
}

TEST_F(WorkTest, KeysThatDoNotFitIntoMemoryTakeSeveralPasses) {
  std::vector<std::string> documents;
  for (int n = 1000; n < 2500; ++n) {
    const std::string id = StrCat(n, std::string(8000, '.'));
    documents.push_back(
        document::Builder().Append("_id", id).Append("a", n * 7 % 1500).Append("b", n * 7 % 1500).Finish());
  }
  copy_ = NewCopy(&store_, SchemaOf(R"({"_id": 1})", {IndexOf(R"({"a": 1})"), IndexOf(R"({"b": -1})")}), documents);
  const auto plans = MakePlans(QueryOf(R"({"$or": [{"a": {"$lt": 400}}, {"b": {"$gte": 200}}]})"), copy_.schema);
  const auto gather = std::ranges::find(plans->candidates, Plan::Kind::kGather, &Plan::kind);
  ASSERT_NE(gather, plans->candidates.end());
  const Work work = RunSearch(plans, copy_.source, gather - plans->candidates.begin());
  EXPECT_TRUE(work.documents == documents);
  EXPECT_GE(EntriesRead(work.plans.chosen(0)), 2 * 1700);
}

}  // namespace
}  // namespace terrane::search
