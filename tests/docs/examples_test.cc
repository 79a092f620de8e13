// The examples of docs/reference/filters.md, docs/reference/updates.md and docs/reference/expressions.md do what the pages say.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <regex>
#include <set>
#include <sstream>
#include <string>
#include <string_view>
#include <vector>

#include "document/expression/expression.h"
#include "document/extended_json.h"
#include "document/filter.h"
#include "document/projection.h"
#include "document/update.h"
#include "document/value.h"

namespace terrane::document {
namespace {

std::string ReadPage(const std::string& name) {
  std::ifstream file(std::string(TERRANE_SOURCE_DIR "/docs/reference/") + name);
  std::stringstream text;
  text << file.rdbuf();
  return text.str();
}

// From the line `begin` to the line `end`; an empty `end` is the end of the page.
std::string Section(const std::string& page, const std::string& begin, const std::string& end) {
  const size_t first = page.find("\n" + begin);
  EXPECT_NE(first, std::string::npos) << begin;
  const size_t last = end.empty() ? page.size() : page.find("\n" + end, first);
  EXPECT_NE(last, std::string::npos) << end;
  return page.substr(first, last - first);
}

// The code block of the page that holds the document of its examples.
std::string SampleDocument(const std::string& page) {
  const std::string begin = "```json\n";
  const size_t first = page.find(begin) + begin.size();
  return DocumentFromJson(page.substr(first, page.find("```", first) - first)).value();
}

// The cells of each row of the tables in `text`.
std::vector<std::vector<std::string>> Rows(const std::string& text) {
  std::vector<std::vector<std::string>> rows;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    if (!line.starts_with("| ")) continue;
    std::vector<std::string>& cells = rows.emplace_back();
    size_t start = 1;
    for (size_t end; (end = line.find(" |", start)) != std::string::npos; start = end + 2) {
      cells.push_back(line.substr(start, end - start));
    }
  }
  return rows;
}

std::vector<std::string> FindAll(const std::string& text, const std::regex& wanted) {
  std::vector<std::string> found;
  for (std::sregex_iterator match(text.begin(), text.end(), wanted), end; match != end; ++match) {
    found.push_back((*match)[1]);
  }
  return found;
}

// The JSON objects that stand as code in `text`.
std::vector<std::string> Examples(const std::string& text) {
  static const std::regex object("`(\\{[^`]*\\})`");
  return FindAll(text, object);
}

// The JSON arrays.
std::vector<std::string> Lists(const std::string& text) {
  static const std::regex list("`(\\[[^`]*\\])`");
  return FindAll(text, list);
}

TEST(FiltersPage, EveryExampleMatchesTheDocument) {
  const std::string page = ReadPage("filters.md");
  const std::string document = SampleDocument(page);
  size_t count = 0;
  for (const std::vector<std::string>& row : Rows(Section(page, "| operator", "## Refused"))) {
    for (const std::string& example : Examples(row.back())) {
      const auto filter = Filter::Parse(DocumentFromJson(example, JsonMode::kQuery).value(), /*now_ms=*/0);
      ASSERT_TRUE(filter.ok()) << example << ": " << filter.status();
      EXPECT_TRUE(filter->Matches(document)) << example;
      ++count;
    }
  }
  EXPECT_GE(count, 25u);
}

TEST(FiltersPage, RefusedExamplesAreRefused) {
  const std::vector<std::string> examples = Examples(Section(ReadPage("filters.md"), "## Refused", "## Options"));
  EXPECT_GE(examples.size(), 6u);
  for (const std::string& example : examples) {
    EXPECT_FALSE(Filter::Parse(DocumentFromJson(example, JsonMode::kQuery).value()).ok()) << example;
  }
}

TEST(FiltersPage, EveryProjectionGivesItsResult) {
  const std::string page = ReadPage("filters.md");
  const std::string document = SampleDocument(page);
  const std::string section = Section(page, "## Projections", "");
  const Filter filter = Filter::Parse(DocumentFromJson(Examples(section)[0], JsonMode::kQuery).value()).value();
  Evaluation evaluation(0);
  size_t count = 0;
  for (const std::vector<std::string>& row : Rows(section)) {
    if (Examples(row[0]).empty()) continue;  // the head of the table
    const std::string example = Examples(row[0])[0];
    const auto projection = Projection::Parse(DocumentFromJson(example, JsonMode::kQuery).value());
    ASSERT_TRUE(projection.ok()) << example << ": " << projection.status();
    const auto result = projection->Apply(document, filter, &evaluation);
    ASSERT_TRUE(result.ok()) << example << ": " << result.status();
    const auto expected = DocumentFromJson(Examples(row.back())[0]);
    EXPECT_EQ(ToRelaxedJson(*result), ToRelaxedJson(expected.value())) << example;
    ++count;
  }
  EXPECT_EQ(count, 6u);
}

// Checks that the document has the fields of `expected`, which is JSON.
void ExpectFields(const std::string& document, const std::string& expected, const std::string& example) {
  const std::string fields = DocumentFromJson(expected).value();
  for (const Field& field : Fields(fields)) {
    const std::optional<ValueView> value = FindDirect(document, field.name);
    ASSERT_TRUE(value.has_value()) << example << ": " << ToRelaxedJson(document);
    EXPECT_TRUE(Equal(*value, field.value)) << example << ": " << ToRelaxedJson(document);
  }
}

TEST(UpdatesPage, EveryExampleGivesItsResult) {
  constexpr int64_t kSomeTime = 1'700'000'000'000;
  const std::string page = ReadPage("updates.md");
  const std::string document = SampleDocument(page);
  size_t count = 0;
  for (const std::vector<std::string>& row : Rows(Section(page, "| operator", "## Elements of arrays"))) {
    ASSERT_EQ(row.size(), 4u) << row[0];
    const std::vector<std::string> examples = Examples(row[2]);
    const std::vector<std::string> results = Examples(row[3]);
    for (size_t i = 0; i < examples.size(); ++i) {
      const auto update = Update::Parse(DocumentFromJson(examples[i], JsonMode::kQuery).value());
      ASSERT_TRUE(update.ok()) << examples[i] << ": " << update.status();
      const auto changed = update->Apply(document, kSomeTime);
      ASSERT_TRUE(changed.ok()) << examples[i] << ": " << changed.status();
      ++count;
      if (results.empty()) {
        EXPECT_NE(*changed, document) << examples[i];
        continue;
      }
      ASSERT_EQ(results.size(), examples.size()) << row[0];
      ExpectFields(*changed, results[i], examples[i]);
    }
  }
  EXPECT_GE(count, 17u);
}

TEST(UpdatesPage, EveryExampleWithElementsGivesItsResult) {
  const std::string page = ReadPage("updates.md");
  const std::string document = SampleDocument(page);
  size_t count = 0;
  for (const std::vector<std::string>& row : Rows(Section(page, "| path", "## Computed values"))) {
    ASSERT_EQ(row.size(), 5u) << row[0];
    if (Examples(row[3]).empty()) continue;  // the head of the table
    // The third cell holds a filter as an object, or array filters as a list.
    Filter filter;
    for (const std::string& json : Examples(row[2])) {
      filter = Filter::Parse(DocumentFromJson(json, JsonMode::kQuery).value()).value();
      EXPECT_TRUE(filter.Matches(document)) << json;
    }
    std::vector<std::string> array_filters;
    for (const std::string& json : Lists(row[2])) array_filters = DocumentsFromJson(json, JsonMode::kQuery).value();
    const std::string example = Examples(row[3])[0];
    const auto update = Update::Parse(DocumentFromJson(example, JsonMode::kQuery).value(), array_filters);
    ASSERT_TRUE(update.ok()) << example << ": " << update.status();
    const auto changed = update->ApplyToMatch(filter, document);
    ASSERT_TRUE(changed.ok()) << example << ": " << changed.status();
    ExpectFields(*changed, Examples(row[4])[0], example);
    ++count;
  }
  EXPECT_EQ(count, 3u);
}

TEST(UpdatesPage, EveryExampleWithStagesGivesItsResult) {
  const std::string page = ReadPage("updates.md");
  const std::string document = SampleDocument(page);
  size_t count = 0;
  for (const std::vector<std::string>& row : Rows(Section(page, "| stage", "## Options"))) {
    ASSERT_EQ(row.size(), 4u) << row[0];
    const std::vector<std::string> examples = Lists(row[2]);
    const std::vector<std::string> results = Examples(row[3]);
    ASSERT_EQ(results.size(), examples.size()) << row[0];
    for (size_t i = 0; i < examples.size(); ++i) {
      const auto update =
          Update::ParsePipeline(ValueFromJson(examples[i], JsonMode::kQuery).value().view().AsDocument());
      ASSERT_TRUE(update.ok()) << examples[i] << ": " << update.status();
      const auto changed = update->Apply(document);
      ASSERT_TRUE(changed.ok()) << examples[i] << ": " << changed.status();
      ExpectFields(*changed, results[i], examples[i]);
      ++count;
    }
  }
  EXPECT_EQ(count, 5u);
}

TEST(UpdatesPage, RefusedExamplesAreRefused) {
  const std::vector<std::string> examples = Examples(Section(ReadPage("updates.md"), "## Refused", ""));
  EXPECT_GE(examples.size(), 6u);
  for (const std::string& example : examples) {
    EXPECT_FALSE(Update::Parse(DocumentFromJson(example, JsonMode::kQuery).value()).ok()) << example;
  }
}

// What stands between backquotes.
std::vector<std::string> Codes(const std::string& cell) {
  static const std::regex code("`([^`]*)`");
  std::vector<std::string> found;
  for (std::sregex_iterator match(cell.begin(), cell.end(), code), end; match != end; ++match) {
    found.push_back((*match)[1]);
  }
  return found;
}

// The rows with an operator, its example and the result.
std::vector<std::vector<std::string>> OperatorRows(const std::string& page) {
  std::vector<std::vector<std::string>> rows = Rows(Section(page, "## Numbers", "## Limits"));
  std::erase_if(rows, [](const auto& row) { return row.size() != 4 || row[0].find("`$") == std::string::npos; });
  return rows;
}

TEST(ExpressionsPage, EveryExampleGivesItsResult) {
  const std::string page = ReadPage("expressions.md");
  const std::string document = SampleDocument(page);
  Evaluation evaluation(0);
  for (const std::vector<std::string>& row : OperatorRows(page)) {
    const std::vector<std::string> examples = Codes(row[2]);
    const std::vector<std::string> results = Codes(row[3]);
    ASSERT_EQ(examples.size(), results.size()) << row[0];
    for (size_t i = 0; i < examples.size(); ++i) {
      const auto expression = Expression::Parse(ValueFromJson(examples[i], JsonMode::kQuery).value());
      ASSERT_TRUE(expression.ok()) << examples[i] << ": " << expression.status();
      evaluation.Begin(document);
      const auto value = expression->Evaluate(&evaluation);
      ASSERT_TRUE(value.ok()) << examples[i] << ": " << value.status();
      ASSERT_TRUE(value->has_value()) << examples[i];
      EXPECT_TRUE(Equal(**value, ValueFromJson(results[i]).value())) << examples[i] << ": " << ToRelaxedJson(**value);
    }
  }
}

// Each operator has a row with an example of its own, and the page names no others.
TEST(ExpressionsPage, DescribesAllOperators) {
  std::set<std::string> described;
  for (const std::vector<std::string>& row : OperatorRows(ReadPage("expressions.md"))) {
    for (const std::string& name : Codes(row[0])) {
      described.insert(name);
      EXPECT_NE(row[2].find("{\"" + name + "\":"), std::string::npos) << "no example of " << name;
    }
  }
  const std::vector<std::string_view> known = Expression::Operators();
  EXPECT_EQ(described, std::set<std::string>(known.begin(), known.end()));
}

}  // namespace
}  // namespace terrane::document
