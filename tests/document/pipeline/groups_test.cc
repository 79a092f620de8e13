// How groups find their values, and how few documents they read.
#include <gtest/gtest.h>

#include <algorithm>

#include "common/base/random.h"
#include "document/builder.h"
#include "document/expression/expression_sum.h"
#include "document/pipeline/distinct_values.h"
#include "document/pipeline/whole_sum.h"
#include "flows.h"

namespace terrane::query {
namespace {

using document::Builder;
using document::Value;

TEST(GroupsTest, ValuesAreDistinctUnlessTheyAreEqual) {
  const Value listed = FromJson(R"([0, -0.0, {"$numberDecimal": "0E+3"}, 1, 1.0, {"$numberLong": "1"}, 0.5,
      {"$numberDecimal": "0.50"}, 0.1, {"$numberDecimal": "0.1"}, {"$numberDecimal": "0.10"}, 3000000000.0,
      {"$numberLong": "3000000000"}, {"$numberLong": "9007199254740993"}, {"$numberDecimal": "9007199254740993"},
      9007199254740992.0, 9223372036854775808.0, {"$numberDecimal": "9223372036854775808"}, {"$numberDouble": "NaN"},
      {"$numberDecimal": "NaN"}, {"$numberDouble": "Infinity"}, {"$numberDecimal": "Infinity"}, "a", "A", {"$symbol": "a"},
      {"$code": "a"}, null, {"$undefined": true}, {"$minKey": 1}, {"$date": 3000000000}, true, [], {},
      {"$code": "a", "$scope": {"x": 1}}, {"$code": "a", "$scope": {"x": 1.0}}])");
  std::vector<Value> values;
  for (const document::Field& one : document::Fields(listed.view().AsDocument())) {
    values.emplace_back(one.value);
    values.push_back(Value::Document(Builder().Append("0", one.value).Finish()));
    values.push_back(Value::Array(document::ArrayBuilder().Add(one.value).Finish()));
  }
  for (const document::Collation collation :
       {document::Collation(), document::Collation::Parse(FromJson(R"({"locale": "en", "strength": 2})")).value()}) {
    DistinctValues distinct;
    std::vector<Value> firsts;
    for (const Value& value : values) {
      const auto equal =
          std::ranges::find_if(firsts, [&](const Value& one) { return collation.Compare(one, value) == 0; });
      ASSERT_EQ(distinct.Add(value, collation), static_cast<size_t>(equal - firsts.begin()))
          << document::ToCanonicalJson(value);
      if (equal == firsts.end()) firsts.push_back(value);
    }
    size_t offset = 0;
    for (const Value& first : firsts)
      EXPECT_EQ(document::ToCanonicalJson(distinct.Read(&offset)), document::ToCanonicalJson(first));
  }
}

TEST(GroupsTest, AWholeSumIsWhatServersSendEachOther) {
  WholeSum whole;
  document::NumberSum wide;
  for (const Value& number : {Value::Int32(-7), Value::Int32(INT32_MAX), Value::Int32(9), Value::Int64(INT64_MIN)}) {
    ASSERT_TRUE(whole.Add(WholeSum::OfNumber(number).value()));
    wide.Add(number);
    std::string state;
    whole.AppendState(&state);
    EXPECT_EQ(state, wide.State().view().bytes());
    EXPECT_EQ(WholeSum::OfState(wide.State()).value().sum, whole.sum);
    EXPECT_EQ(document::ToCanonicalJson(whole.Total()), document::ToCanonicalJson(wide.Total()));
    EXPECT_EQ(document::ToCanonicalJson(whole.Average()), document::ToCanonicalJson(wide.Average()));
  }
  EXPECT_FALSE(whole.Add(WholeSum::OfNumber(Value::Int64(INT64_MIN)).value()));
  wide.Add(Value::Int64(INT64_MIN));
  EXPECT_FALSE(WholeSum::OfState(wide.State()));
}

// Has an index for each order. It jumps to the next value unless there are arrays.
class JumpingHost final : public RangesHost {
 public:
  explicit JumpingHost(const std::vector<std::string>& documents)
      : RangesHost({{"", documents}}), documents_(documents) {}

  std::unique_ptr<Source> ReadSorted(const std::string& /*collection*/, const SortedRead& read) override {
    struct Unsorted final : Source {
      absl::StatusOr<Pulled> Pull(std::string* /*document*/) override { return NoOrder(); }
    };
    ++sorted_reads;
    if (!can_sort) return std::make_unique<Unsorted>();
    const document::SortOrder order = document::SortOrder::Parse(read.sort).value();
    const document::Filter filter = document::Filter::Parse(read.filter).value();
    std::vector<std::string_view> sorted(documents_.begin(), documents_.end());
    std::erase_if(sorted, [&](std::string_view one) { return !filter.Matches(one); });
    if (read.descending_keys) std::ranges::reverse(sorted);
    std::ranges::stable_sort(sorted, [&](std::string_view a, std::string_view b) { return order.Compare(a, b) < 0; });
    const auto are_alike = [&](std::string_view a, std::string_view b) {
      const auto x = document::FindDirect(a, read.distinct), y = document::FindDirect(b, read.distinct);
      return x && y && !x->IsContainer() && Equal(*x, *y);
    };
    sorted.erase(std::unique(sorted.begin(), sorted.end(), are_alike), sorted.end());
    given += sorted.size();
    return SourceOf(std::move(sorted));
  }

  bool can_sort = true;
  int sorted_reads = 0;
  size_t given = 0;

 private:
  const std::vector<std::string> documents_;
};

constexpr const char* kEndsOfGroups[] = {
    R"("x": {"$last": "$_id"}, "y": {"$last": "$$ROOT"})",
    R"("x": {"$bottom": {"sortBy": {"t": -1}, "output": "$_id"}})",
    R"("x": {"$top": {"sortBy": {"s": 1, "t": -1}, "output": "$_id"}}, "y": {"$first": "$t"})"};

std::string SortAndGroup(std::string_view accumulators) {
  return StrCat(R"([{"$match": {"_id": {"$ne": 3}}}, {"$sort": {"s": 1, "t": -1}}, {"$group": {"_id": "$s", )",
                accumulators, "}}]");
}

TEST(GroupsTest, TheEndsOfSortedGroupsNeedOneDocumentEach) {
  std::vector<std::string> documents;
  documents.reserve(100);
  for (int i = 0; i < 100; ++i)
    documents.push_back(Builder().Append("_id", i).Append("s", i % 4).Append("t", i / 9).Finish());
  for (const char* accumulators : kEndsOfGroups) {
    JumpingHost host(documents), without_index(documents);
    without_index.can_sort = false;
    const std::string pipeline = SortAndGroup(accumulators);
    const std::string expected = ToText(RunOver(ParsePipeline(pipeline).value(), documents));
    EXPECT_EQ(ToText(PullAll(pipeline, &host)), expected);
    EXPECT_EQ(host.given, 4U) << accumulators;
    EXPECT_EQ(ToText(PullAll(pipeline, &without_index)), expected);
    EXPECT_EQ(without_index.sorted_reads, 1);
  }
}

TEST(GroupsTest, ReadingBackwardsChangesNoResult) {
  const char* const values[] = {"1", "2", "3", "null", R"("x")", "[1, 3]", "[]", "[2]"};
  const char* const others[] = {R"("x": {"$last": "$_id"}, "n": {"$sum": 1})",
                                R"("x": {"$last": "$_id"}, "y": {"$first": "$_id"})",
                                R"("x": {"$bottom": {"sortBy": {"t": 1}, "output": "$_id"}})"};
  Random random(11);
  for (int round = 0; round < 400; ++round) {
    std::vector<std::string> documents;
    for (int i = 0; i < 10; ++i) {
      std::string json = StrCat(R"({"_id": )", i);
      for (const char* name : {"s", "t"}) {
        if (!random.OneIn(8)) StrAppend(&json, R"(, ")", name, R"(": )", values[random.Below(random.OneIn(4) ? 8 : 5)]);
      }
      documents.emplace_back(FromJson(json + "}").view().AsDocument());
    }
    const std::string pipeline = SortAndGroup((random.OneIn(5) ? others : kEndsOfGroups)[random.Below(3)]);
    JumpingHost host(documents);
    ASSERT_EQ(ToText(PullAll(pipeline, &host)), ToText(RunOver(ParsePipeline(pipeline).value(), documents)))
        << pipeline << " over\n"
        << ToText(documents);
  }
}

}  // namespace
}  // namespace terrane::query
