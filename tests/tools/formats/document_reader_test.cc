#include "tools/formats/document_reader.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <vector>

#include "common/base/status.h"
#include "cut_source.h"
#include "document/extended_json.h"

namespace terrane::formats {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

// Each document as relaxed JSON or as the reason why it is refused, then the error that ended the file.
std::vector<std::string> ReadAll(DocumentReader& reader) {
  std::vector<std::string> all;
  while (true) {
    const auto found = reader.Next();
    if (!found.ok()) all.push_back("end: " + std::string(MessageOf(found.status())));
    if (!found.ok() || !*found) return all;
    const auto bson = reader.ToBson((*found)->text, (*found)->place);
    all.push_back(bson.ok() ? document::ToRelaxedJson(*bson) : std::string(MessageOf(bson.status())));
  }
}

std::vector<std::string> FromJson(std::string text) {
  return ReadAll(*ReadJson(std::make_unique<CutSource>(std::move(text), 10)));
}

TEST(JsonReaderTest, ErrorsNameThePlaceInTheFile) {
  EXPECT_THAT(
      FromJson("{\"a\": NaN}\n{\"a\": 1} {\"a\":\n2,} {\"a\": 1, \"a\": 2}\n7\n"),
      ElementsAre("not JSON at line 1 column 7: NaN (write {\"$numberDouble\": \"NaN\"})", "{\"a\": 1}",
                  "not JSON at line 3 column 3: expected a name in double quotes, and no comma after the last value",
                  "line 3 column 14: field 'a' appears twice", "line 4 column 1: expected an object, {...}"));
}

TEST(JsonReaderTest, AnotherEncodingIsNamed) {
  EXPECT_THAT(FromJson("{\"a\": \"Bonn\"}\n{\"a\": \"K\xf6ln\"}\n"),
              ElementsAre("{\"a\": \"Bonn\"}",
                          "line 2 column 9: the byte F6 is not UTF-8. If the file has another "
                          "encoding, name it: --encoding windows-1252"));
}

TEST(JsonReaderTest, AnArrayWithoutItsEndIsAnErrorAfterItsElements) {
  EXPECT_THAT(FromJson("[{\"a\": 1},\n{\"a\": 2},\n"),
              ElementsAre("{\"a\": 1}", "{\"a\": 2}",
                          "end: the array that begins on line 1 has no end; the file may have been cut off"));
}

std::vector<std::string> FromBson(const std::string& bytes) {
  return ReadAll(*ReadBson(std::make_unique<CutSource>(bytes, 10)));
}

TEST(BsonReaderTest, ReadsDocumentsAndNamesWhereTheFileIsDamaged) {
  const std::string first = document::DocumentFromJson("{\"a\": 1}").value();
  const std::string second = document::DocumentFromJson("{\"a\": \"text\"}").value();
  EXPECT_THAT(FromBson(first + second), ElementsAre("{\"a\": 1}", "{\"a\": \"text\"}"));
  EXPECT_THAT(FromBson(first + second.substr(0, 9)),
              ElementsAre("{\"a\": 1}", "end: the file ends inside of document 2, which begins at byte 12"));
  EXPECT_THAT(FromBson(first + "{\"a\": 1}"), ElementsAre("{\"a\": 1}", HasSubstr("end: not BSON at byte 12")));
  std::string wrong = first;
  wrong[4] = 0x55;  // a type that there is not
  EXPECT_THAT(FromBson(wrong + second), ElementsAre(HasSubstr("document 1: "), "{\"a\": \"text\"}"));
}

TEST(FileFormatTest, TheNameSaysTheFormat) {
  EXPECT_EQ(FormatOfFile("orders.bson"), FileFormat::kBson);
  EXPECT_EQ(FormatOfFile("/tmp/a.b/orders.BSON.gz"), FileFormat::kBson);
  EXPECT_EQ(FormatOfFile("orders.json.gz.rejected"), FileFormat::kJson);
  EXPECT_EQ(FormatOfFile("orders.bson.gz.rejected"), FileFormat::kJson);
  EXPECT_EQ(FormatOfFile("orders"), std::nullopt);
  EXPECT_EQ(FormatOfFile("a.bson/orders"), std::nullopt);
  EXPECT_EQ(FormatOfFile("a.bson/.gz"), std::nullopt);
}

}  // namespace
}  // namespace terrane::formats
