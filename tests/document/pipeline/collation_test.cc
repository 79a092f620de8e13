// Collations: their order, and where filters and pipelines follow it.
#include "document/collation.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_split.h"
#include "document/filter.h"
#include "flows.h"

namespace terrane::query {
namespace {

using document::Collation;
using document::Value;

// The orders are those of ICU 72.
TEST(CollationTest, OrdersAsUnicodeDoes) {
  const std::pair<const char*, std::string> orders[] = {
      {R"("strength": 1)",
       "a = A = á = à = ä < ad < æ = Æ = ae < af < ç = č < đ = ð = d < İ = i < ł = l = ĺ < m < ø = ö = o < œ = oe < ss "
       "= ß = ẞ < st < ς = σ < ё = е < и < иа < й"},
      {R"("strength": 2)",
       "a = A < á = a\u0301 < à < ä < ad < ae < æ = Æ < af < č < ç < d < đ < ð < i < İ < l < ĺ < ł < o < ö < ø < oe < "
       "œ < ss < ß = ẞ < st < ς = σ = Σ < е = Е < ё < й"},
      {R"("strength": 3)",
       "_ < - < , < . < @ < + < $ < 1 < 10 < 9 < a < A < á < a_b < ab < aB < Ab < b < ss < ß < ẞ < σ < ς < 中"},
      {R"("strength": 1, "caseLevel": true)", "a = á < A = Á < b"},
      {R"("numericOrdering": true)", "0 = 00 < 9 = 09 < 10 < a2 < a2b < a10 < a100000000000000000000 < ab"},
  };
  for (const auto& [options, order] : orders) {
    const Collation collation = Collation::Parse(FromJson(StrCat(R"({"locale": "en", )", options, "}"))).value();
    const std::vector<std::string> words = absl::StrSplit(order, ' ');
    for (size_t i = 1; i < words.size(); i += 2) {
      const int compared = collation.Compare(Value::String(words[i - 1]), Value::String(words[i + 1]));
      EXPECT_EQ(compared < 0    ? "<"
                : compared == 0 ? "="
                                : ">",
                words[i])
          << options << ": " << words[i - 1] << " " << words[i + 1];
    }
  }
}

TEST(CollationTest, RefusesWhatItCannotFollow) {
  for (const char* spec :
       {R"({"locale": "xx"})", R"({"strength": 2})", R"({"locale": "en", "strength": 6})",
        R"({"locale": "en", "alternate": "moved"})", R"({"locale": "en", "caseFirst": "big"})", "1"}) {
    EXPECT_FALSE(Collation::Parse(FromJson(spec)).ok()) << spec;
  }
}

constexpr const char* kAnyCase = R"("$collation": {"locale": "en", "strength": 2})";

TEST(CollationTest, HoldsForAllComparisonsOfAFilter) {
  const Value document = FromJson(R"({"a": "Ulm", "b": [{"c": "X"}], "n": 1})");
  const std::pair<const char*, bool> cases[] = {
      {R"("a": "ULM")", true},
      {R"("a": "Ülm")", false},
      {R"("a": {"$ne": "ulm"})", false},
      {R"("a": {"$gt": "t", "$lt": "v"})", true},
      {R"("a": {"$in": ["Z", "ulm", "V", 1]})", true},
      {R"("$or": [{"a": "x"}, {"a": "uLm"}])", true},
      {R"("b": {"c": "x"})", true},
      {R"("b": {"C": "X"})", false},
      {R"("b": {"$elemMatch": {"c": "x"}})", true},
      {R"("a": {"$regex": "ulm"})", false},
      {R"("$expr": {"$and": [{"$eq": ["$a", "ulm"]}, {"$in": ["A", ["a"]]}]})", true}};
  for (const auto& [conditions, matches] : cases) {
    const Value bson = FromJson(StrCat("{", conditions, R"(, "n": 1, )", kAnyCase, "}"));
    const document::Filter filter = document::Filter::Parse(bson.view().AsDocument()).value();
    EXPECT_EQ(filter.Matches(document.view().AsDocument()), matches) << conditions;
    // Only the number may choose shards and indexes.
    ASSERT_EQ(filter.conditions().size(), 1U) << conditions;
    EXPECT_EQ(filter.conditions()[0].path, "n");
  }
}

TEST(CollationTest, HoldsForAllStagesOfAPipeline) {
  const char* const documents = R"([{"a": "b"}, {"a": "A"}, {"a": "C"}, {"a": "B"}, {"a": "a"}])";
  const std::pair<const char*, const char*> cases[] = {
      {R"({"$sort": {"a": 1}}, {"$limit": 3})", R"([{"a": "A"}, {"a": "a"}, {"a": "b"}])"},
      {R"({"$match": {"a": "c"}}, {"$set": {"s": {"$setUnion": [["$a", "c"]]}, "m": {"$max": ["a", "B"]}}})",
       R"([{"a": "C", "s": ["C"], "m": "B"}])"},
      {R"({"$sortByCount": "$a"})",
       R"([{"_id": "b", "count": 2}, {"_id": "A", "count": 2}, {"_id": "C", "count": 1}])"},
      {R"({"$group": {"_id": 1, "s": {"$addToSet": "$a"}, "m": {"$max": "$a"}, "n": {"$maxN": {"n": 1, "input": "$a"}},
           "t": {"$bottom": {"sortBy": {"a": 1}, "output": "$a"}}}})",
       R"([{"_id": 1, "s": ["b", "A", "C"], "m": "C", "n": ["C"], "t": "C"}])"},
      {R"({"$lookup": {"from": "b", "localField": "a", "foreignField": "k", "as": "r"}}, {"$unwind": "$r"}, {"$count": "n"})",
       R"([{"n": 2}])"},
      {R"({"$lookup": {"from": "b", "let": {"v": "$a"}, "pipeline": [{"$match": {"$expr": {"$eq": ["$k", "$$v"]}}}], "as": "r"}},
          {"$unwind": "$r"}, {"$count": "n"})",
       R"([{"n": 2}])"},
      {R"({"$bucket": {"groupBy": "$a", "boundaries": ["a", "B", "z"]}})",
       R"([{"_id": "a", "count": 2}, {"_id": "B", "count": 3}])"},
      {R"({"$facet": {"f": [{"$bucket": {"groupBy": "$a", "boundaries": ["a", "C"], "default": "C"}}]}})",
       R"([{"f": [{"_id": "a", "count": 4}, {"_id": "C", "count": 1}]}])"},
      {R"({"$bucket": {"groupBy": "$a", "boundaries": ["a", "c"], "default": "A"}})",
       "stage 1, $bucket: default must be less than the first boundary, or not less than the last"},
      {R"({"$bucket": {"groupBy": "$a", "boundaries": ["a", "c"], "default": "B"}})",
       R"([{"_id": "a", "count": 4}, {"_id": "B", "count": 1}])"},
      {R"({"$bucket": {"groupBy": "$a", "boundaries": ["B", "a", "z"], "default": 0}})",
       "stage 1, $bucket: boundaries must have one type, and ascend; element 1 does not"},
      {R"({"$facet": {"f": [{"$match": {"a": "a"}}, {"$count": "n"}]}})", R"([{"f": [{"n": 2}]}])"},
      {R"({"$setWindowFields": {"partitionBy": "$a", "output": {"n": {"$count": {}}}}}, {"$match": {"n": 1}})",
       R"([{"a": "C", "n": 1}])"},
  };
  for (const auto& [stages, results] : cases) {
    const std::string pipeline = StrCat("[{", kAnyCase, "}, ", stages, "]");
    CheckFlows(R"([{"k": "a"}])", {{documents, pipeline.c_str(), results}});
  }
  // The collation of a filter holds for no other.
  const std::string two = StrCat(R"([{"$match": {"a": "a", )", kAnyCase, R"(}}, {"$match": {"a": "A"}}])");
  CheckFlows("[]", {{documents, two.c_str(), R"([{"a": "A"}])"}});
}

}  // namespace
}  // namespace terrane::query
