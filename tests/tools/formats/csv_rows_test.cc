#include "tools/formats/csv_rows.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/strings.h"

namespace terrane::formats {
namespace {

using testing::ElementsAre;

// "LINE: TEXT" of each row, when the text arrives in pieces of `step` bytes.
std::vector<std::string> Rows(std::string_view text, size_t step, bool remarks = false, size_t max_text = 100) {
  CsvSplitter splitter(',', remarks, max_text);
  std::vector<std::string> rows;
  const auto take = [&] {
    while (const std::optional<CsvRow> row = splitter.Next()) {
      rows.push_back(StrCat(row->line, ": ", row->too_long ? "too long" : row->text));
    }
  };
  for (size_t at = 0; at < text.size(); at += step) {
    splitter.Feed(text.substr(at, step));
    take();
  }
  splitter.End();
  take();
  return rows;
}

class CsvSplitterTest : public testing::TestWithParam<size_t> {};
INSTANTIATE_TEST_SUITE_P(Steps, CsvSplitterTest, testing::Values(1, 2, 3, 1000));

TEST_P(CsvSplitterTest, EndsRowsAtLineEndsOutsideOfQuotes) {
  EXPECT_THAT(Rows("a,b\r\n\r\n1,\"x\r\ny\"\r\n2,z", GetParam()), ElementsAre("1: a,b", "3: 1,\"x\r\ny\"", "5: 2,z"));
  EXPECT_THAT(Rows("a\rb\r\rc\r", GetParam()), ElementsAre("1: a", "2: b", "4: c"));
  EXPECT_THAT(Rows("1,\"a \"\"b\"\"\n,\"\n2\n", GetParam()), ElementsAre("1: 1,\"a \"\"b\"\"\n,\"", "3: 2"));
}

TEST_P(CsvSplitterTest, SpoilsOneRowWhenAQuoteIsMissing) {
  EXPECT_THAT(Rows("1,\"a\n2,b\n3,\"c\"\n4,d\n", GetParam()),
              ElementsAre("1: 1,\"a", "2: 2,b", "3: 3,\"c\"", "4: 4,d"));
  EXPECT_THAT(Rows("1,\"a\n2,b\n", GetParam()), ElementsAre("1: 1,\"a", "2: 2,b"));
  EXPECT_THAT(Rows("\"a\nb\",\"c\" d,\"e\n2\n", GetParam()), ElementsAre("1: \"a\nb\",\"c\" d,\"e", "3: 2"));
}

TEST_P(CsvSplitterTest, LimitsTheLengthOfRows) {
  EXPECT_THAT(Rows(std::string(500, 'x') + "\n2\n", GetParam()), ElementsAre("1: too long", "2: 2"));
  EXPECT_THAT(Rows("\"1\n" + std::string(90, 'x') + "\n" + std::string(90, 'y'), GetParam()),
              ElementsAre("1: \"1", "2: " + std::string(90, 'x'), "3: " + std::string(90, 'y')));
}

TEST_P(CsvSplitterTest, SkipsRemarksIfTold) {
  EXPECT_THAT(Rows("### a, \"b\n#1\n### c", GetParam(), true), ElementsAre("2: #1"));
  EXPECT_THAT(Rows("###\n", GetParam(), false), ElementsAre("1: ###"));
}

TEST(CsvCellsTest, ReadsWhatItWrites) {
  const std::vector<std::string> texts = {"", "a", " a", "a\t", "a,b", "a\"b", "\"", "a\nb", "a\r", "### a", ";"};
  std::string row;
  for (const std::string& text : texts) {
    if (!row.empty()) row += ',';
    AppendCell({text, text.empty()}, ',', &row);
  }
  const absl::StatusOr<std::vector<CsvCell>> cells = SplitCells(row, ',');
  ASSERT_TRUE(cells.ok()) << cells.status();
  ASSERT_EQ(cells->size(), texts.size());
  for (size_t i = 0; i < texts.size(); ++i) EXPECT_EQ((*cells)[i].text, texts[i]);
}

TEST(CsvCellsTest, NamesTheCellWithAWrongQuote) {
  EXPECT_THAT(SplitCells("1,\"a", ',').status().message(), "the quote at the beginning of cell 2 has no closing quote");
  EXPECT_THAT(SplitCells("\"a\"b", ',').status().message(),
              "cell 1 has text after its closing quote; a quote inside of a cell is written twice");
}

TEST(CsvCellsTest, GuessesTheSeparatorFromTheFirstRow) {
  EXPECT_EQ(GuessSeparator("a;b;c\n1,2,3,4"), ';');
  EXPECT_EQ(GuessSeparator("\"a;;;\",b"), ',');
  EXPECT_EQ(GuessSeparator("a\tb"), '\t');
  EXPECT_EQ(GuessSeparator("a"), ',');
}

}  // namespace
}  // namespace terrane::formats
