// Documents with broken UTF-8, repeated fields and misnumbered arrays, as MongoDB stores them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "document/builder.h"
#include "document/collation.h"
#include "document/compiled_regex.h"
#include "document/shard_key.h"
#include "document/sort_order.h"
#include "document/update.h"
#include "document/update/update_description.h"
#include "document/update/update_request.h"
#include "document/update/written_paths.h"
#include "document/utf8.h"
#include "documents.h"

namespace terrane::document::irregular_documents_test {
namespace {

using testing::HasSubstr;

std::string Updated(const std::string& doc, std::string_view update) {
  const absl::StatusOr<std::string> after = ParseUpdateRequest(Doc(update))->Apply(doc);
  return after.ok() ? ToRelaxedJson(*after) : ErrorOf(after);
}

// The results are those of MongoDB 7.0.
TEST(IrregularDocumentsTest, OperatorsChangeTheFirstOfRepeatedFields) {
  const std::string doc = Doc(R"({"_id": 1, "b": 0, "a": 1, "a": 2})");
  EXPECT_EQ(Updated(doc, R"({"$inc": {"a": 5}})"), R"({"_id": 1, "b": 0, "a": 6, "a": 2})");
  EXPECT_EQ(Updated(doc, R"({"$unset": {"a": 1}})"), R"({"_id": 1, "b": 0, "a": 2})");
  EXPECT_EQ(Updated(doc, R"({"$rename": {"a": "n"}})"), R"({"_id": 1, "b": 0, "a": 2, "n": 1})");
  EXPECT_EQ(Updated(doc, R"({"$rename": {"b": "a"}})"), R"({"_id": 1, "a": 0, "a": 2})");
  EXPECT_EQ(Updated(doc, R"({"_id": 1, "_id": 2})"), R"({"_id": 1, "_id": 2})");
  EXPECT_THAT(Updated(doc, R"({"_id": 2, "_id": 1})"), HasSubstr("immutable"));
}

TEST(IrregularDocumentsTest, ASecondIdDoesNotReplaceTheFirst) {
  EXPECT_THAT(Updated(Doc(R"({"_id": 1, "a": 1, "_id": 1})"), R"({"$unset": {"_id": 1}})"), HasSubstr("immutable"));
}

TEST(IrregularDocumentsTest, UpdatesKeepTheBytesOfOtherFields) {
  Builder fields = Builder().Append("_id", "\xff").Append("\xfe", "caf\xc3").AppendArray("list", Doc(R"({"x": 1})"));
  const std::string before = fields.Finish();
  const auto update = Update::Parse(Builder().Append("$set", Builder().Append("\xfd", "\x80")).Finish());
  EXPECT_EQ(update->Apply(before).value(), fields.Append("\xfd", "\x80").Finish());
  const auto wrong = Update::Parse(Builder().Append("$inc", Builder().Append("\xfe", 1)).Finish());
  EXPECT_EQ(ErrorOf(wrong->Apply(before)), R"(cannot $inc field '\xfe': it is of type string)");
}

TEST(IrregularDocumentsTest, NoPathDescribesALaterFieldOfOneName) {
  const std::string rest = StrCat(R"("pad": ")", std::string(200, 'x'), "\"}");
  for (const auto& [before, after] : std::initializer_list<std::pair<const char*, const char*>>{
           {R"({"a": 1, "a": 2, )", R"({"a": 2, )"},
           {R"({"a": 1, "a": {"b": 1}, )", R"({"a": 1, "a": {"b": 2}, )"},
           {R"({"b": 1, "c": 1, "d": 1, "e": 1, "a": 1, "a": 1, )",
            R"({"b": 2, "c": 2, "d": 2, "e": 2, "a": 1, "a": 2, )"}}) {
    EXPECT_EQ(DescribeUpdate(Doc(before + rest), Doc(after + rest)), std::nullopt) << before;
    EXPECT_TRUE(IsReplacement(PathsOfDifferences(Doc(before + rest), Doc(after + rest)))) << before;
  }
  EXPECT_EQ(DescribeUpdate(Doc(R"({"a": 1})"), Doc(R"({"a": 1, "a": 2})")), std::nullopt);
  EXPECT_THAT(ToRelaxedJson(*DescribeUpdate(Doc(R"({"a": 1, "a": 2})"), Doc(R"({"a": 5, "a": 2})"))),
              HasSubstr(R"("updatedFields": {"a": 5})"));
}

TEST(IrregularDocumentsTest, NoPatternMatchesBrokenText) {
  for (const char* pattern : {"hello", "hel(?=lo)", ""}) {
    const auto regex = CompiledRegex::Of(pattern, "").value();
    EXPECT_TRUE(regex->Matches("hello caf\u00e9")) << pattern;
    EXPECT_FALSE(regex->Matches("hello caf\xc3")) << pattern;
    EXPECT_THAT(regex->Find("hello caf\xc3", 0), testing::IsEmpty()) << pattern;
  }
  EXPECT_EQ(ErrorOf(CompiledRegex::Of("[\xc3", "")), "it is not UTF-8");
}

TEST(IrregularDocumentsTest, ACollationReadsBrokenBytesAsOneCharacter) {
  const Collation english = Collation::FromBson(Doc(R"({"locale": "en"})")).value();
  EXPECT_EQ(english.Compare(Value::String("caf\xff"), Value::String("caf\uFFFD")), 0);
  EXPECT_GT(english.Compare(Value::String("caf\xc3"), Value::String("cafz")), 0);
}

TEST(IrregularDocumentsTest, JsonShowsThemButDoesNotReadThem) {
  EXPECT_EQ(ToRelaxedJson(Builder().Append("\xff", "\u00e4\xc3\"").Finish()), "{\"\uFFFD\": \"\u00e4\uFFFD\\\"\"}");
  EXPECT_THAT(ErrorOf(DocumentFromJson(R"({"a": "\udc00"})")), HasSubstr("not UTF-8"));
  EXPECT_THAT(ErrorOf(DocumentsFromJson(R"([{"a": 1, "a": 2}])")), HasSubstr("appears twice"));
}

TEST(IrregularDocumentsTest, APrefixKeepsBytesThatBelongToNoCharacter) {
  EXPECT_EQ(Utf8Prefix("\x80\x80\x80\x80\x80\x80", 5), "\x80\x80\x80\x80\x80");
  for (size_t bytes = 1; bytes < 5; ++bytes) EXPECT_EQ(Utf8Prefix("a\U0001F680b", bytes), "a");
  EXPECT_EQ(Utf8Prefix("a\U0001F680b", 5), "a\U0001F680");
}

TEST(IrregularDocumentsTest, ASortMayNameAFieldTwice) {
  const std::string order = Doc(R"({"a": 1, "b": 1, "a": -1})");
  EXPECT_EQ(SortOrder::Parse(order)->ToString(), R"({"a": 1, "b": 1})");
  EXPECT_EQ(SortOrder::Parse(order, SortOrder::Repeated::kLastDirection)->ToString(), R"({"a": -1, "b": 1})");
  EXPECT_FALSE(SortOrder::Parse(Doc(R"({"a": 1, "a": 7})")).ok());
}

TEST(IrregularDocumentsTest, SortsAndShardKeysReadReferences) {
  const std::string first = Doc(R"({"$id": 1, "src": {"$ref": "b", "$id": 1}})");
  const std::string second = Doc(R"({"$id": 2, "src": {"$ref": "a", "$id": 2}})");
  for (const char* order : {R"({"$id": 1})", R"({"src.$id": 1})", R"({"src.$ref": -1})"})
    EXPECT_LT(SortOrder::Parse(Doc(order))->Compare(first, second), 0) << order;
  const ShardKeyPattern pattern = ShardKeyPattern::Parse(Doc(R"({"src.$id": "hashed"})")).value();
  const Filter filter = Filter::Parse(Doc(R"({"src.$id": 2})")).value();
  EXPECT_EQ(pattern.FilterTargets(filter).shard_key, pattern.EncodeFromDocument(second).value());
  EXPECT_FALSE(ShardKeyPattern::Parse(Doc(R"({"$id": 1})")).ok());
}

}  // namespace
}  // namespace terrane::document::irregular_documents_test
