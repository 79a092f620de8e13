#include "tools/importer/comparison.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/status.h"
#include "document/builder.h"
#include "document/extended_json.h"

namespace terrane::tools {
namespace {

using testing::HasSubstr;
using testing::Pair;
using testing::UnorderedElementsAre;

class ComparisonTest : public testing::Test {
 protected:
  static std::string Parse(std::string_view json) { return document::DocumentFromJson(json).value(); }

  static std::vector<std::pair<Difference, std::string>> Differences(Comparison& comparison,
                                                                     const std::vector<std::string>& source,
                                                                     const std::vector<std::string>& target) {
    for (const std::string& json : source) EXPECT_TRUE(comparison.AddSource(Parse(json)).ok());
    for (const std::string& json : target) EXPECT_TRUE(comparison.AddTarget(Parse(json)).ok());
    std::vector<std::pair<Difference, std::string>> found;
    const absl::Status status = comparison.Finish(/*now_ms=*/60'000, [&](Difference kind, std::string_view key) {
      found.emplace_back(kind, document::ToRelaxedJson(key));
      return absl::OkStatus();
    });
    EXPECT_TRUE(status.ok()) << status;
    return found;
  }

  // Holds about 30 keys, so 2,000 keys are divided twice.
  static TallyTable SmallTable() { return {testing::TempDir(), 4500}; }
};

TEST_F(ComparisonTest, FindsEachDifferenceWhenKeysDoNotFitInMemory) {
  std::vector<std::string> source = {R"({"_id": "a"})", R"({"_id": null, "n": 1})"};
  std::vector<std::string> target = {R"({"_id": {"b": true}})", R"({"_id": null, "n": 1.0})"};
  for (int i = 0; i <= 2000; ++i) {
    source.push_back(StrCat(R"({"n": 1, "_id": )", i, "}"));
    target.push_back(StrCat(R"({"_id": )", 2000 - i, R"(, "n": 1})"));
  }
  Comparison comparison({}, {}, SmallTable());
  EXPECT_THAT(Differences(comparison, source, target),
              UnorderedElementsAre(Pair(Difference::kMissing, R"({"_id": "a"})"),
                                   Pair(Difference::kExtra, R"({"_id": {"b": true}})"),
                                   Pair(Difference::kDifferent, R"({"_id": null})")));
}

TEST_F(ComparisonTest, MissesADocumentWhenTheSourceHasItsIdTwice) {
  const std::vector<std::string> source = {R"({"_id": 1, "k": "a"})", R"({"_id": 1, "k": "b"})"};
  Comparison by_id({}, {}, SmallTable());
  EXPECT_THAT(Differences(by_id, source, {source[0]}),
              UnorderedElementsAre(Pair(Difference::kMissing, R"({"_id": 1})")));
  Comparison by_key(document::ShardKeyPattern::Parse(Parse(R"({"k": "hashed"})")).value(), {}, SmallTable());
  EXPECT_THAT(Differences(by_key, source, {source[0]}), UnorderedElementsAre(Pair(Difference::kMissing, source[1])));
}

TEST_F(ComparisonTest, ExcusesOnlyDocumentsThatATtlIndexMayHaveDeleted) {
  v1::Index index;
  index.set_key(Parse(R"({"a.at": 1})"));
  index.set_filter(Parse(R"({"guest": 1})"));
  index.set_expire_after_seconds(30);
  const auto session = [](int id, int guest, int second) {
    return StrCat(R"({"_id": )", id, R"(, "guest": )", guest, R"(, "a": [{"at": {"$date": "1970-01-01T00:00:)", second,
                  R"(Z"}}]})");
  };
  Comparison comparison({}, {index}, SmallTable());
  EXPECT_THAT(
      Differences(comparison, {session(1, 1, 29), session(2, 1, 31), session(3, 0, 10), session(4, 1, 10)},
                  {session(4, 1, 11), session(5, 1, 10)}),
      UnorderedElementsAre(Pair(Difference::kExpired, R"({"_id": 1})"), Pair(Difference::kMissing, R"({"_id": 2})"),
                           Pair(Difference::kMissing, R"({"_id": 3})"), Pair(Difference::kDifferent, R"({"_id": 4})"),
                           Pair(Difference::kExpired, R"({"_id": 5})")));
}

TEST_F(ComparisonTest, NamesSourceDocumentsThatAreDamaged) {
  const document::Value bad(document::Type::kBool, "\2");
  Comparison comparison({}, {}, SmallTable());
  ASSERT_TRUE(comparison.AddSource(document::Builder().Append("_id", 1).Append("a", bad).Finish()).ok());
  ASSERT_TRUE(comparison.AddSource(document::Builder().Append("_id", bad).Finish()).ok());
  EXPECT_THAT(Differences(comparison, {}, {}),
              UnorderedElementsAre(Pair(Difference::kMissing, R"({"_id": 1})"),
                                   Pair(Difference::kMissing, HasSubstr("invalid_bson"))));
}

TEST_F(ComparisonTest, NamesTheDirectoryWhenNoTemporaryFileCanBeMade) {
  const std::string directory = testing::TempDir() + "no/such/directory";
  TallyTable table(directory, 1);
  EXPECT_TRUE(table.Add("a", {.surplus = 1}).ok());
  EXPECT_THAT(table.Add("b", {.surplus = 1}).ToString(), HasSubstr(directory));
}

}  // namespace
}  // namespace terrane::tools
