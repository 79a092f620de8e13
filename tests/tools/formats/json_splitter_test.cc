#include "tools/formats/json_splitter.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstring>
#include <random>
#include <vector>

#include "common/base/strings.h"

namespace terrane::formats {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

using Pieces = std::vector<std::string>;

// Each piece with its place: "3:5 {..}".
Pieces SplitAt(std::string_view text, size_t most, uint32_t seed, size_t max_text = JsonSplitter::kMaxText) {
  std::minstd_rand random(seed);
  JsonSplitter splitter(max_text);
  Pieces pieces;
  const auto take = [&] {
    while (const auto piece = splitter.Next()) {
      pieces.push_back(
          StrCat(piece->line, ":", piece->column, " ", piece->too_long ? "too long" : std::string(piece->text)));
    }
  };
  while (!text.empty()) {
    const size_t size = most == 0 ? text.size() : std::min(text.size(), 1 + random() % most);
    splitter.Feed(text.substr(0, size));
    text.remove_prefix(size);
    take();
  }
  splitter.End();
  take();
  return pieces;
}

// The same pieces wherever the text is cut.
Pieces Split(std::string_view text, size_t max_text = JsonSplitter::kMaxText) {
  Pieces whole = SplitAt(text, 0, 0, max_text);
  EXPECT_EQ(SplitAt(text, 1, 0, max_text), whole) << text;
  for (uint32_t seed = 1; seed < 20; ++seed) {
    EXPECT_EQ(SplitAt(text, 30, seed, max_text), whole) << text << "\nseed " << seed;
  }
  return whole;
}

TEST(JsonSplitterTest, FindsDocumentsHoweverTheyAreLaidOut) {
  for (const char* text : {
           R"({"a":1} {"b":[{"c":"}"}]})",
           R"({"a":1}{"b":[{"c":"}"}]})",
           R"({"a":1}, {"b":[{"c":"}"}]},)",
           R"([{"a":1},{"b":[{"c":"}"}]}])",
           R"([ {"a":1} , {"b":[{"c":"}"}]} ] )",
           R"([{"a":1}] [{"b":[{"c":"}"}]}])",
           "{\"a\":1}\r\n\r\n{\"b\":[{\"c\":\"}\"}]}\r\n",
           "\xef\xbb\xbf[\n{\"a\":1},\n{\"b\":[{\"c\":\"}\"}]},\n]\n",
           "\x1e{\"a\":1}\n\x1e{\"b\":[{\"c\":\"}\"}]}\n",
           "{\"a\":1}\n\xef\xbb\xbf{\"b\":[{\"c\":\"}\"}]}",
           "# {\"x\": 1}\n{\"a\":1} // {\n{\"b\":[{\"c\":\"}\"}]}#",
       }) {
    Pieces texts;
    for (const std::string& piece : Split(text)) texts.push_back(piece.substr(piece.find(' ') + 1));
    EXPECT_THAT(texts, ElementsAre("{\"a\":1}", "{\"b\":[{\"c\":\"}\"}]}")) << text;
  }
  EXPECT_THAT(Split(""), IsEmpty());
  EXPECT_THAT(Split(" \n[ ]\n# nothing"), IsEmpty());
}

TEST(JsonSplitterTest, NamesLinesAndColumnsInCharacters) {
  EXPECT_THAT(Split("{\"ä\":1} {\"b\":\n2} {}\n  {}\n\xef\xbb\xbf{}"),
              ElementsAre("1:1 {\"ä\":1}", "1:9 {\"b\":\n2}", "2:4 {}", "3:3 {}", "4:1 {}"));
}

// The files of refused documents are made of these.
TEST(JsonSplitterTest, ARemarkEndsWhatIsNotClosed) {
  EXPECT_THAT(Split("### one\n{\"a\": [1\n### two\n[{\"b\": \"#\"}\n### three\n]\n{\"c\":\n## no remark\n#\n1}\n###"),
              ElementsAre("2:1 {\"a\": [1", "4:2 {\"b\": \"#\"}", "6:1 ]", "7:1 {\"c\":\n## no remark\n#\n1}"));
}

TEST(JsonSplitterTest, NestedObjectsMayBeginLines) {
  const std::string pretty = "{\n  \"rows\": [\n    {\n      \"a\": 1\n    },\n    {}\n  ]\n}";
  const std::string flat = "{\"rows\":[\n{\"a\":1},\n{\"a\":2},\n{\"a\":\n{\"b\":3}}\n]}";
  EXPECT_THAT(Split(pretty + "\n" + pretty + "\n" + flat + "\n" + flat),
              ElementsAre("1:1 " + pretty, "9:1 " + pretty, "17:1 " + flat, "23:1 " + flat));
}

TEST(JsonSplitterTest, ABrokenDocumentEndsBeforeTheNextOne) {
  for (const char* broken : {
           R"({"name": "Bo, "age": 27})",    // a quote is missing
           R"({"name": "Bo", "age": 27)",    // a bracket is missing
           R"({"tags": ["a", "b"})",         // another one
           R"({"tags": ["a", "b"}})",        // one too many
           R"({"name": "Bo", "age")",        // cut off
           R"({"name": "Bo", "age":)",       // cut off where a value may follow
           R"({"tags": [)",                  // likewise
           R"({"tags": ["a",)",              // likewise
           R"({"name": "Bo\)",               // cut off in an escape
           R"({"name": "Bo", "age": 27,})",  // only its brackets and quotes are counted here
           "{\"text\": \"two\nlines\"}",
           "no JSON at all {",
           "}",
       }) {
    for (const std::string separator : {"\n", ",\n"}) {
      if (separator[0] == ',' && std::string_view(broken).starts_with("{\"tags\": [") && !strchr(broken, '}')) {
        continue;  // documents with commas between them may well be the rest of its array
      }
      const std::string next = "{\"_id\": 1}";
      const std::string text = StrCat(next, separator, broken, "\n", next, separator, next, "\n");
      const Pieces pieces = Split(text);
      ASSERT_GE(pieces.size(), 4u) << text;
      EXPECT_EQ(pieces[0], "1:1 " + next);
      EXPECT_THAT(pieces[1], testing::StartsWith("2:1 ")) << text;
      EXPECT_THAT(pieces[pieces.size() - 2], testing::EndsWith(":1 " + next)) << text;
      EXPECT_THAT(pieces.back(), testing::EndsWith(":1 " + next)) << text;
    }
  }
}

TEST(JsonSplitterTest, ABrokenDocumentOfAPrettyArrayEndsBeforeTheNextOne) {
  const std::string good = "  {\n    \"a\": {\n      \"b\": 1\n    }\n  }";
  const std::string broken = "  {\n    \"a\": {\n      \"b\": \"1\n  }";
  EXPECT_THAT(Split("[\n" + good + ",\n" + broken + ",\n" + good + "\n]"),
              ElementsAre("2:3 " + good.substr(2), "7:3 " + broken.substr(2) + ",", "11:3 " + good.substr(2)));
}

// {"rows": [ with an object on each line is one document, also if something in it is wrong.
TEST(JsonSplitterTest, PartsOfABrokenDocumentAreNotTakenForDocuments) {
  const std::string broken = "{\"rows\":[\n{\"a\":1},\n{\"a\":2},\n{\"a\":\"3},\n{\"a\":4}\n]}";
  EXPECT_THAT(Split(broken), ElementsAre("1:1 " + broken));
  EXPECT_THAT(Split("{\"a\":\n{\"b\":1}"), ElementsAre("1:1 {\"a\":", "2:1 {\"b\":1}")) << "a line was cut off";
  const std::string cut_off = "{\"rows\":[\n{\"a\":1},\n{\"a\":2},";
  EXPECT_THAT(Split(cut_off), ElementsAre("1:1 " + cut_off));
}

TEST(JsonSplitterTest, OtherValuesArePiecesOfTheirOwn) {
  EXPECT_THAT(Split("[1, \"a,]\", {\"a\":1}, [2, {}], null]"),
              ElementsAre("1:2 1", "1:5 \"a,]\"", "1:12 {\"a\":1}", "1:21 [2, {}]", "1:30 null"));
  EXPECT_THAT(Split("first, {line}\n{}\n"), ElementsAre("1:1 first, {line}", "2:1 {}"));
}

TEST(JsonSplitterTest, MemoryIsBounded) {
  const std::string small = "{\"a\":1}", large = "{\"a\":\"" + std::string(5000, 'x') + "\"}";
  EXPECT_THAT(Split(small + "\n" + large + "\n" + small, 3000),
              ElementsAre("1:1 " + small, "2:1 too long", "3:1 " + small));
  // The quote that ends it is missing.
  EXPECT_THAT(Split(small + "\n" + large.substr(0, 4000) + "\n" + small, 3000),
              ElementsAre("1:1 " + small, "2:1 too long", "3:1 " + small));
  EXPECT_THAT(Split(std::string(5000, 'x') + "\n" + small, 3000), ElementsAre("1:1 too long", "2:1 " + small));
}

TEST(JsonSplitterTest, AnOpenArrayIsKnownAtTheEnd) {
  JsonSplitter splitter;
  splitter.Feed("\n[{}, {}");
  splitter.End();
  while (splitter.Next()) {
  }
  EXPECT_EQ(splitter.open_array(), 2);
}

// Whatever stands there: nothing is lost, nothing hangs, and cuts change nothing.
TEST(JsonSplitterTest, RandomTextIsSplitAlikeWhereverItIsCut) {
  constexpr std::string_view kParts[] = {"{",  "}", "[", "]",  "\"", "\\", ",",           ":",           " ",
                                         "\n", "a", "1", "\r", "#",  "//", "\n{\"a\":1}", "\xef\xbb\xbf"};
  for (uint32_t seed = 0; seed < 3000; ++seed) {
    std::minstd_rand random(seed);
    std::string text;
    for (size_t i = random() % 60; i > 0; --i) text += kParts[random() % std::size(kParts)];
    Pieces whole = SplitAt(text, 0, 0);
    ASSERT_EQ(SplitAt(text, 1, 0), whole) << text << "\nseed " << seed;
    ASSERT_EQ(SplitAt(text, 9, seed), whole) << text << "\nseed " << seed;
  }
}

}  // namespace
}  // namespace terrane::formats
