#include "tools/formats/shell_syntax.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/status.h"
#include "cut_source.h"
#include "document/extended_json.h"

namespace terrane::formats {
namespace {

// Each document as JSON, or why it is refused.
std::vector<std::string> ReadShell(const std::string& text, size_t piece = 1) {
  const auto reader = ReadJson(std::make_unique<CutSource>(text, piece), ShellSyntax::kRead);
  std::vector<std::string> all;
  while (const std::optional<FoundDocument> found = reader->Next().value_or(std::nullopt)) {
    const auto bson = reader->ToBson(found->text, found->place);
    all.push_back(bson.ok() ? document::ToRelaxedJson(*bson) : std::string(MessageOf(bson.status())));
  }
  return all;
}

constexpr char kPrintedByShells[] = R"(/* 1
{ */ {a: 'x}"', /* ] */ b: `'{`, // it's }
  c: /[/'}]\/"/i,}
/* 2 */
[{d: 'a\n' +
  '\x41\'', e: [.5, +1, 0x1f, NumberInt('3')]}])";

TEST(ShellSyntaxTest, FindsTheEndsOfDocumentsWhenLiteralsHaveBrackets) {
  EXPECT_THAT(ReadShell(kPrintedByShells),
              ::testing::ElementsAre(
                  R"({"a": "x}\"", "b": "'{", "c": {"$regularExpression": {"pattern": "[/'}]\\/\"", "options": "i"}}})",
                  R"({"d": "a\nA'", "e": [0.5, 1, 31, 3]})"));
}

TEST(ShellSyntaxTest, NamesThePlaceOfAFaultAndContinues) {
  using ::testing::StartsWith;
  EXPECT_THAT(ReadShell("{a: ObjectId('12')}\n{a: 'open}\n{a: 1,\n b: Ann}\n{a: 1 /* open}\n{a: 1}"),
              ::testing::ElementsAre(
                  StartsWith("line 1 column 5: cannot read ObjectId('12')"), "line 2 column 5: this ' is not closed",
                  "line 4 column 5: cannot read Ann: a text needs quotes", StartsWith("line 5"), R"({"a": 1})"));
}

TEST(ShellSyntaxTest, MakesUpNoValue) {
  for (const char* value :
       {"ObjectId()", "new Date()", "Date('2024-01-31T12:00')", "`${x}`", "1 + 2", "010", ".", "+-1",
        "NumberInt(3000000000)", "Long(1, 2)", "HexData(0, 'f')", "BinData(256, '')", "[1,,2]"})
    EXPECT_FALSE(DocumentFromShell(StrCat("{a: ", value, "}"), {1, 1, 1}).ok()) << value;
  EXPECT_FALSE(DocumentFromShell("{a: " + std::string(100'000, '['), {1, 1, 1}).ok());
}

TEST(ShellSyntaxTest, ReadsDamagedTextAlikeHoweverItArrives) {
  std::minstd_rand random(1);
  for (int round = 0; round < 2000; ++round) {
    std::string text = kPrintedByShells;
    for (int fault = 0; fault < 3; ++fault) text[random() % text.size()] = text[random() % text.size()];
    text.resize(text.size() - random() % 20);
    ASSERT_EQ(ReadShell(text, 3), ReadShell(text, 0)) << text;
  }
}

}  // namespace
}  // namespace terrane::formats
