// Which fields stages hold, copy and ask of the shards. That this changes no result is what split_test.cc checks.
#include <gtest/gtest.h>

#include "common/base/random.h"
#include "document/builder.h"
#include "document/pipeline/field_path.h"
#include "document/pipeline/needs.h"
#include "document/pipeline/step.h"
#include "document/projection/shared_document.h"
#include "flows.h"

namespace terrane::query {
namespace {

using document::Builder;

std::string BetweenTexts(const document::ArrayBuilder& list) {
  return Builder()
      .Append("before", std::string(300, 'b'))
      .Append("list", list)
      .Append("text", std::string(50'000, 't'))
      .Finish();
}

TEST(SharingTest, JoinCopiesTheLargestFieldOnlyWhenTheRestHasDoubled) {
  document::SharedDocument shared(document::FieldSet().AddPath("list"), document::FieldSet::All());
  const std::string whole = BetweenTexts({});
  const std::string small(shared.Split(whole));
  EXPECT_LT(small.size(), 50U);
  for (size_t size = 0; size < 1000; ++size) {
    const document::Value value = document::Value::String(std::string(size % 2 == 0 ? size : 1, 'v'));
    ASSERT_TRUE(shared.Join(WithField(small, "list", value)) == WithField(whole, "list", value)) << size;
  }
  EXPECT_LT(shared.copied_bytes(), 1000 * 1000U);
}

TEST(SharingTest, SplitDoesNotMistakeADocumentForTheOneBefore) {
  using document::Value;
  // Pairs of names that differ only in their last letter, around each word of a remembered head.
  std::vector<std::string> names;
  document::FieldSet worked;
  for (const size_t size : {0U, 5U, 6U, 7U, 13U, 14U, 15U, 21U, 22U, 23U, 40U}) {
    worked.AddPath(names.emplace_back(std::string(size, 'n') + "a"));
    names.push_back(std::string(size, 'n') + "b");
  }
  const std::vector<Value> values = {Value(), Value::Int32(7), Value::Double(7), Value::String("text"),
                                     Value::String("")};
  document::SharedDocument shared(worked, document::FieldSet());
  Random random(1);
  for (int round = 0; round < 2000; ++round) {
    const size_t swapped = random.Below(names.size() - 1);
    std::swap(names[swapped], names[swapped + 1]);
    Builder whole, wanted;
    for (size_t i = 0; i < names.size(); ++i) {
      const Value& value = values[(random.OneIn(10) ? random.Next() : i) % values.size()];
      if (random.OneIn(50)) continue;
      whole.Append(names[i], value);
      if (worked.Has(names[i])) wanted.Append(names[i], value);
    }
    ASSERT_TRUE(shared.Split(whole.Finish()) == wanted.Finish()) << round;
  }
}

TEST(SharingTest, StagesDoNotCopyALargeFieldForEachElement) {
  std::string stages = R"([{"$unwind": "$list"})";
  for (int i = 0; i < 20; ++i) StrAppend(&stages, R"(, {"$set": {"f)", i, R"(": "$list"}})");
  document::ArrayBuilder list;
  for (int i = 0; i < 100; ++i) list.Add(i);
  // The sink marks the text. A new copy would not have the mark.
  int copies = 0;
  query::Run run(ParsePipeline(stages + "]").value(), {.check = {}}, [&copies](std::string_view result) {
    char* const text = const_cast<char*>(document::FindDirect(result, "text")->AsString().data());
    copies += std::exchange(*text, '!') == 't' ? 1 : 0;
  });
  ASSERT_TRUE(run.Add(BetweenTexts(list)).ok());
  EXPECT_EQ(copies, 1);
}

TEST(SharingTest, StagesHoldOnlyWhatLaterOnesRead) {
  const MemoryCollections collections = {{"", std::vector(100, BetweenTexts(document::ArrayBuilder().Add(1).Add(2)))}};
  for (const char* stages :
       {R"({"$sort": {"list": 1}})", R"({"$set": {"n": {"$strLenBytes": "$text"}}}, {"$sort": {"n": 1}})",
        R"({"$unwind": "$list"}, {"$setWindowFields": {"output": {"n": {"$sum": "$list"}}}})",
        R"({"$skip": 0}, {"$lookup": {"from": "b", "localField": "list", "foreignField": "k", "as": "r"}})",
        R"({"$facet": {"list": [{"$sort": {"list": 1}}, {"$count": "n"}]}})"}) {
    const auto results = PullAll(StrCat("[", stages, R"(, {"$group": {"_id": "$list"}}])"), &collections,
                                 {.max_memory_bytes = 45'000, .check = {}});
    EXPECT_TRUE(results.ok()) << stages << ": " << results.status();
  }
}

TEST(SharingTest, ShardsSendOnlyWhatTheRestReads) {
  const std::pair<const char*, const char*> cases[] = {
      {R"({"$sort": {"a": 1}}, {"$unwind": "$b.c"}, {"$match": {"$expr": "$b.d"}}, {"$group": {"_id": "$e"}})",
       R"({"_id": 0, "a": 1, "b": 1, "e": 1})"},
      {R"({"$lookup": {"from": "b", "let": {"v": "$a"}, "pipeline": [{"$set": {"v": "$$v"}}], "as": "r"}}, {"$project": {"r": 1}})",
       R"({"_id": 1, "a": 1, "r": 1})"},
      {R"({"$skip": 1}, {"$count": "n"})", R"({"_id": 1})"},
      {R"({"$skip": 1}, {"$match": {"$expr": {"$lt": [{"$rand": {}}, 0.5]}}}, {"$count": "n"})", ""},
      {R"({"$skip": 1}, {"$set": {"a": 1}})", ""},
      {R"({"$sample": {"size": 1}}, {"$count": "n"})", ""},
  };
  for (const auto& [stages, expected] : cases) {
    const Pipeline merge = ParsePipeline(StrCat("[", stages, "]")).value().SplitForShards().merge;
    const std::string projection = ProjectionFor(merge.steps(), /*keeps_meta=*/false);
    EXPECT_EQ(projection.empty() ? "" : document::ToRelaxedJson(projection), expected) << stages;
  }
}

}  // namespace
}  // namespace terrane::query
