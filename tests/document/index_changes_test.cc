// Which changes of a document an index need not look at.
#include <gtest/gtest.h>

#include <array>
#include <random>
#include <string>
#include <vector>

#include "common/base/status.h"
#include "document/index/index_key.h"
#include "documents.h"

namespace terrane::document {
namespace {

IndexKey IndexOn(std::string_view key, std::string_view filter = "", std::string_view projection = "") {
  const auto bson = [](std::string_view json) { return json.empty() ? std::string() : Doc(json); };
  return IndexKey::Parse(Doc(key), /*sparse=*/false, bson(filter), "", bson(projection)).value();
}

std::vector<IndexKey> IndexesOfEachKind() {
  return {IndexOn(R"({"a": 1, "b.c": -1})"),
          IndexOn(R"({"a": "hashed"})"),
          IndexOn(R"({"a": 1})", R"({"$or": [{"b.c": "cats"}, {"$and": [{"language": {"$exists": true}}]}]})"),
          IndexOn(R"({"b.c": "text", "a": 1})"),
          IndexOn(R"({"$**": "text"})"),
          IndexOn(R"({"b.$**": 1})"),
          IndexOn(R"({"$**": 1})", "", R"({"n": 0, "b.c": 0})"),
          IndexOn(R"({"$**": 1})", "", R"({"a": 1, "b.c": 1})"),
          IndexOn(R"({"a": "2dsphere", "b": 1})"),
          IndexOn(R"({"b": "2d"})")};
}

TEST(IndexChangesTest, NoKindOfIndexLooksAtAChangeOfAnotherField) {
  for (const IndexKey& index : IndexesOfEachKind()) {
    EXPECT_TRUE(index.SeesNoChange(
        {Doc(R"({"a": [1, 2], "n": 1, "b": {"c": "cats"}})"), Doc(R"({"a": [1, 2], "n": 2, "b": {"c": "cats"}})")}))
        << index.DefaultName();
  }
}

TEST(IndexChangesTest, TheEntriesAreTheSameWheneverAnIndexSeesNoChange) {
  constexpr std::array kNames = {"a", "b", "b.c", "n", "language"};
  constexpr std::array kValues = {"",       "1",      "2",           "true", R"("german")",      R"("cats")",
                                  "[1, 2]", "[3, 4]", R"({"c": 1})", "null", R"({"c": "cats"})", R"([{"c": "dogs"}])"};
  using Choices = std::array<size_t, kNames.size()>;
  const auto document_of = [&](const Choices& choices) {
    std::string json = R"({"_id": 1)";
    for (size_t i = 0; i < choices.size(); ++i) {
      if (choices[i] > 0) StrAppend(&json, ", \"", kNames[i], "\": ", kValues[choices[i]]);
    }
    return Doc(json + "}");
  };
  const std::vector<IndexKey> indexes = IndexesOfEachKind();
  std::mt19937 random(60);
  for (int round = 0; round < 3000; ++round) {
    Choices choices;
    for (size_t& choice : choices) choice = random() % 2 == 0 ? 0 : random() % kValues.size();
    const std::string before = document_of(choices);
    choices[random() % choices.size()] = random() % kValues.size();
    const std::string after = document_of(choices);
    for (const IndexKey& index : indexes) {
      const auto old = index.EntriesOf(before);
      if (!old.ok() || !index.SeesNoChange({before, after})) continue;
      const auto now = index.EntriesOf(after);
      ASSERT_TRUE(now.ok() && now->values == old->values && now->array_fields == old->array_fields)
          << index.DefaultName() << ": " << ToRelaxedJson(before) << " to " << ToRelaxedJson(after);
    }
  }
}

}  // namespace
}  // namespace terrane::document
