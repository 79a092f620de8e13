// docs/reference/aggregation.md lists what there is, and its examples do what it says.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <regex>
#include <sstream>

#include "document/geo/library.h"
#include "flows.h"

namespace terrane::query {
namespace {

std::string ReadPage() {
  std::ifstream file(TERRANE_SOURCE_DIR "/docs/reference/aggregation.md");
  std::stringstream text;
  text << file.rdbuf();
  return text.str();
}

// The text after a heading, up to the next one.
std::string SectionOf(const std::string& page, const std::string& heading) {
  const size_t begin = page.find("\n## " + heading + "\n");
  EXPECT_NE(begin, std::string::npos) << heading;
  return page.substr(begin, page.find("\n## ", begin + 1) - begin);
}

std::vector<std::string> SampleDocuments(const std::string& page) {
  const std::string begin = "```json\n";
  const size_t first = page.find(begin) + begin.size();
  return DocumentsOf(page.substr(first, page.find("```", first) - first));
}

// The cells of each row of the tables in `text`, without their heads.
std::vector<std::vector<std::string>> RowsOf(const std::string& text) {
  std::vector<std::vector<std::string>> rows;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    if (line.starts_with("|---") && !rows.empty()) rows.pop_back();
    if (!line.starts_with("| ")) continue;
    std::vector<std::string>& cells = rows.emplace_back();
    size_t start = 1;
    for (size_t end; (end = line.find(" |", start)) != std::string::npos; start = end + 2) {
      cells.push_back(line.substr(start, end - start));
    }
  }
  return rows;
}

std::vector<std::string> CodeIn(const std::string& text) {
  static const std::regex code("`([^`]*)`");
  std::vector<std::string> found;
  for (std::sregex_iterator match(text.begin(), text.end(), code), end; match != end; ++match) {
    found.push_back((*match)[1]);
  }
  return found;
}

std::vector<std::string> NamesIn(const std::string& section) {
  std::vector<std::string> names;
  for (const std::vector<std::string>& row : RowsOf(section)) {
    for (const std::string& name : CodeIn(row[0])) names.push_back(name);
  }
  return names;
}

std::string Array(const std::vector<std::string>& elements) {
  std::string text = "[";
  for (const std::string& element : elements) text += (text.size() == 1 ? "" : ", ") + element;
  return text + "]";
}

TEST(AggregationPage, ListsAllStagesAndAccumulators) {
  EXPECT_THAT(NamesIn(SectionOf(ReadPage(), "Stages")), testing::UnorderedElementsAreArray(StageNames()));
  EXPECT_THAT(NamesIn(SectionOf(ReadPage(), "Accumulators")), testing::UnorderedElementsAreArray(AccumulatorNames()));
}

TEST(AggregationPage, StagesGiveTheirResults) {
  geo::Install();
  const std::string page = ReadPage();
  for (const std::vector<std::string>& row : RowsOf(SectionOf(page, "Stages"))) {
    ASSERT_EQ(row.size(), 4u) << row[0];
    const std::string stages = Array(CodeIn(row[2]));
    const absl::StatusOr<Pipeline> pipeline = ParsePipeline(stages);
    ASSERT_TRUE(pipeline.ok()) << row[2] << ": " << pipeline.status();
    if (pipeline->output() != nullptr) continue;         // only a proxy writes
    if (pipeline->ranked_filter() != nullptr) continue;  // only a shard has indexes
    const MemoryCollections collections = {{"", SampleDocuments(page)},
                                           {"customers", SampleDocuments(page.substr(page.find("`customers`")))}};
    EXPECT_EQ(ToText(PullAll(stages, &collections)), ToText(DocumentsOf(Array(CodeIn(row[3]))))) << row[2];
  }
}

TEST(AggregationPage, AccumulatorsGiveTheirResults) {
  const std::string page = ReadPage();
  for (const std::vector<std::string>& row : RowsOf(SectionOf(page, "Accumulators"))) {
    ASSERT_EQ(row.size(), 4u) << row[0];
    const std::vector<std::string> examples = CodeIn(row[2]);
    const std::vector<std::string> results = CodeIn(row[3]);
    ASSERT_EQ(examples.size(), results.size()) << row[0];
    ASSERT_EQ(examples.size(), CodeIn(row[0]).size()) << row[0];
    for (size_t i = 0; i < examples.size(); ++i) {
      const absl::StatusOr<Pipeline> pipeline =
          ParsePipeline(StrCat(R"([{"$group": {"_id": null, "r": )", examples[i], R"(}}, {"$unset": "_id"}])"));
      ASSERT_TRUE(pipeline.ok()) << examples[i] << ": " << pipeline.status();
      EXPECT_EQ(ToText(RunOver(*pipeline, SampleDocuments(page))),
                ToText(DocumentsOf(StrCat(R"([{"r": )", results[i], "}]"))))
          << examples[i];
    }
  }
}

TEST(AggregationPage, WindowOperatorsGiveTheirResults) {
  const std::string page = ReadPage();
  const auto rows = RowsOf(SectionOf(page, "Windows"));
  EXPECT_GE(rows.size(), 5U);
  for (const std::vector<std::string>& row : rows) {
    const std::vector<std::string> examples = CodeIn(row.at(2));
    const std::vector<std::string> results = CodeIn(row.at(3));
    ASSERT_EQ(examples.size(), results.size()) << row[0];
    for (size_t i = 0; i < examples.size(); ++i) {
      const absl::StatusOr<Pipeline> pipeline =
          ParsePipeline(StrCat(R"([{"$setWindowFields": {"sortBy": {"_id": 1}, "output": {"r": )", examples[i],
                               R"(}}}, {"$group": {"_id": null, "r": {"$push": "$r"}}}, {"$unset": "_id"}])"));
      ASSERT_TRUE(pipeline.ok()) << examples[i] << ": " << pipeline.status();
      EXPECT_EQ(ToText(RunOver(*pipeline, SampleDocuments(page))),
                ToText(DocumentsOf(StrCat(R"([{"r": )", results[i], "}]"))));
    }
  }
}

TEST(AggregationPage, RefusedExamplesAreRefused) {
  size_t count = 0;
  for (const std::vector<std::string>& row : RowsOf(SectionOf(ReadPage(), "Refused"))) {
    for (const std::string& example : CodeIn(row.back())) {
      EXPECT_FALSE(ParsePipeline(Array({example})).ok()) << example;
      ++count;
    }
  }
  EXPECT_GE(count, 6u);
}

}  // namespace
}  // namespace terrane::query
