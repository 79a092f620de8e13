// Tables: documents from them, and documents to a table and back.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>
#include <sstream>
#include <vector>

#include "common/base/status.h"
#include "cut_source.h"
#include "document/builder.h"
#include "document/extended_json.h"
#include "tools/formats/document_reader.h"
#include "tools/formats/document_writer.h"

namespace terrane::formats {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

// Each document as canonical JSON or as the reason why it is refused; or the error of the whole file.
std::vector<std::string> Read(std::string text, CsvOptions options = {}) {
  auto reader = ReadCsv(std::make_unique<CutSource>(std::move(text), 50), std::move(options));
  if (!reader.ok()) return {std::string(MessageOf(reader.status()))};
  std::vector<std::string> all;
  while (true) {
    const auto found = (*reader)->Next();
    if (!found.ok()) all.push_back("end: " + std::string(MessageOf(found.status())));
    if (!found.ok() || !*found) return all;
    const auto bson = (*reader)->ToBson((*found)->text, (*found)->place);
    all.push_back(bson.ok() ? document::ToCanonicalJson(*bson) : std::string(MessageOf(bson.status())));
  }
}

TEST(ReadCsvTest, GuessesTypesFromAllCellsOfAColumn) {
  EXPECT_THAT(
      Read("n;zip;total;ok;at;name\n1;01067;1.5;true;2024-01-31T00:00:00Z;Ann\n2;10115;2;FALSE;;\n"),
      ElementsAre(R"({"n": {"$numberInt": "1"}, "zip": "01067", "total": {"$numberDouble": "1.5"}, "ok": true, )"
                  R"("at": {"$date": {"$numberLong": "1706659200000"}}, "name": "Ann"})",
                  R"({"n": {"$numberInt": "2"}, "zip": "10115", "total": {"$numberInt": "2"}, "ok": false})"));
}

TEST(ReadCsvTest, KeepsCodesThatLookLikeNumbers) {
  EXPECT_THAT(Read("a,b,c,d\n12E5,+49170,99999999999999999999,\"12\"\n"),
              ElementsAre(R"({"a": "12E5", "b": "+49170", "c": "99999999999999999999", "d": "12"})"));
}

TEST(ReadCsvTest, FindsObjectIdsInTheColumnOfIds) {
  EXPECT_THAT(
      Read("_id,code,ref\n65ba3c1e8f2a9b0c1d000001,65ba3c1e8f2a9b0c1d000002,ObjectId(65ba3c1e8f2a9b0c1d000003)\n"),
      ElementsAre(R"({"_id": {"$oid": "65ba3c1e8f2a9b0c1d000001"}, "code": "65ba3c1e8f2a9b0c1d000002", )"
                  R"("ref": {"$oid": "65ba3c1e8f2a9b0c1d000003"}})"));
}

TEST(ReadCsvTest, IgnoresQuotesThatAreEverywhere) {
  EXPECT_THAT(Read("\"a\",\"b\"\n\"12\",\"x\"\n"), ElementsAre(R"({"a": {"$numberInt": "12"}, "b": "x"})"));
}

TEST(ReadCsvTest, ReadsDecimalCommasIfTold) {
  EXPECT_THAT(Read("a;b\n1.234,50;-3,00\n", {.decimal_comma = true}),
              ElementsAre(R"({"a": {"$numberDouble": "1234.5"}, "b": {"$numberDouble": "-3.0"}})"));
  EXPECT_THAT(Read("a\tb\n1.234,50\t-3,00\n"), ElementsAre(R"({"a": "1.234,50", "b": "-3,00"})"));
}

TEST(ReadCsvTest, TakesTypesFromTheUserAndTheHeader) {
  EXPECT_THAT(Read("since,total:decimal,zip\n31.01.2024,1.50,10115\n", {.types = "since:date(%d.%m.%Y), zip:string"}),
              ElementsAre(R"({"since": {"$date": {"$numberLong": "1706659200000"}}, )"
                          R"("total": {"$numberDecimal": "1.50"}, "zip": "10115"})"));
  EXPECT_THAT(Read("7,x\n", {.columns = "n:long,name"}), ElementsAre(R"({"n": {"$numberLong": "7"}, "name": "x"})"));
}

TEST(ReadCsvTest, HeedsEachPartOfADateOrRefusesIt) {
  const auto read = [](const char* format, const char* text) {
    return Read(StrCat("d;n\n", text, ";1\n"), {.types = StrCat("d:date(", format, "),n:int")}).at(0);
  };
  for (const auto& [format, text] : {std::pair("%Y%m%d", "20240214"),
                                     {"%Y-%j", "2024-045"},
                                     {"%b %d, %Y", "Feb 14, 2024"},
                                     {"%F %H %Z", "2024-02-14 00 GMT"},
                                     {"%F %H %z %Z", "2024-02-14 01 +0100 CET"}})
    EXPECT_THAT(read(format, text), HasSubstr("1707868800000")) << format;
  EXPECT_THAT(read("%F %H %Z", "2024-02-14 01 CET"), HasSubstr("with UTC or GMT as %Z"));
  EXPECT_THAT(read("%G-W%V-%u", "2024-W07-3"), HasSubstr("ISO weeks are not supported"));
}

TEST(ReadCsvTest, AcceptsCommonFormsOfNumbers) {
  EXPECT_THAT(Read("a:double,b:number,c:double,d:int\n.5,1e20,\"1,234.5\",007\n"),
              ElementsAre(R"({"a": {"$numberDouble": "0.5"}, "b": {"$numberDouble": "1e+20"}, )"
                          R"("c": {"$numberDouble": "1234.5"}, "d": {"$numberInt": "7"}})"));
  EXPECT_THAT(Read("a:double\n\"1,234\"\n"), ElementsAre("line 2: column a: \"1,234\" is not of type double"));
}

TEST(ReadCsvTest, KeepsRowsThatLookLikeRemarksApart) {
  auto reader = ReadCsv(std::make_unique<CutSource>("a,n:int\n### b,x\n"), {}).value();
  EXPECT_EQ(reader->Next().value()->text, "\"### b\",x");
}

TEST(ReadCsvTest, MakesDocumentsOfNamesWithPoints) {
  EXPECT_THAT(Read("a.x,b,a.y\n1,2,3\n,2,\n"),
              ElementsAre(R"({"a": {"x": {"$numberInt": "1"}, "y": {"$numberInt": "3"}}, "b": {"$numberInt": "2"}})",
                          R"({"b": {"$numberInt": "2"}})"));
}

TEST(ReadCsvTest, NamesWhatIsWrongWithARow) {
  const std::string rows = "n:int,name\n1,a\nx,b\n3,\"c\nrest\n4,d,e\n\n5,f,,\n";
  EXPECT_THAT(Read(rows), ElementsAre(HasSubstr("\"n\""), "line 3: column n: \"x\" is not of type int",
                                      "line 4: the quote at the beginning of cell 2 has no closing quote",
                                      "line 5: the row has one cell, but the header has 2 columns",
                                      "line 6: cell 3 (\"e\") has no column in the header", HasSubstr("\"f\"")));
  EXPECT_THAT(Read("a,b\n1,K\xf6ln\n"), ElementsAre(HasSubstr("the byte F6 is not UTF-8")));
}

TEST(ReadCsvTest, NamesWhatIsWrongWithTheHeader) {
  EXPECT_THAT(Read("a,b,a\n"), ElementsAre("the header names the field a twice"));
  const char* const both = "the header names a both as a value and as a document with fields";
  EXPECT_THAT(Read("a,a.b\n"), ElementsAre(both));
  EXPECT_THAT(Read("a.b,a\n"), ElementsAre(both));
  EXPECT_THAT(Read("a\n", {.types = "b:int"}), ElementsAre("--types: the table has no column b"));
  EXPECT_THAT(Read("a\n", {.types = "a:integer"}), ElementsAre(HasSubstr("\"a:integer\" is not COLUMN:TYPE")));
}

TEST(ReadCsvTest, ReadsTheSeparatorThatASpreadsheetNames) {
  EXPECT_THAT(Read("sep=|\r\na|b,c\r\n1|2\r\n|\r\n"),
              ElementsAre(R"({"a": {"$numberInt": "1"}, "b,c": {"$numberInt": "2"}})"));
}

std::string Write(const std::vector<std::string>& documents, OutputOptions options = {}) {
  options.format = FileFormat::kCsv;
  options.temporary_file = testing::TempDir() + "csv_documents_test";
  std::ostringstream out;
  const std::unique_ptr<DocumentWriter> writer = WriteDocuments(out, options);
  for (const std::string& document : documents) {
    if (absl::Status status = writer->Add(document); !status.ok()) return std::string(MessageOf(status));
  }
  EXPECT_TRUE(writer->Finish().ok());
  return out.str();
}

std::vector<std::string> Documents(std::string_view json) {
  return document::DocumentsFromJson(json).value();
}

TEST(WriteCsvTest, WritesUtf8AndTheFirstOfRepeatedFields) {
  EXPECT_EQ(Write({document::Builder().Append("\xff", "caf\xc3").Append("n", 1).Append("n", 2).Finish()}),
            "\uFFFD:string,n:int\ncaf\uFFFD,1\n");
}

TEST(WriteCsvTest, WritesAColumnForEachFieldWithItsType) {
  EXPECT_EQ(
      Write(Documents(R"([{"_id": 1, "zip": "01067", "total": 1.5}, {"_id": 2, "name": "a,b", "total": 2, "x": []},
                                {"_id": 3, "name": "", "x": null}])")),
      "_id:int,name:string,zip:string,total:number,x:json\n"
      "1,,01067,1.5,\n"
      "2,\"a,b\",,2,[]\n"
      "3,\"\",,,null\n");
}

TEST(WriteCsvTest, KeepsTextFromBecomingAFormula) {
  const std::vector<std::string> documents = Documents(R"([{"_id": "=1+1", "@a": "-x"}, {"_id": "'=1", "@a": "b"}])");
  const std::string table = Write(documents, {.for_spreadsheet = true});
  EXPECT_EQ(table, "\xef\xbb\xbf_id:text,'@a:text\n'=1+1,'-x\n''=1,b\n");
  EXPECT_THAT(Read(table.substr(3)), ElementsAre(R"({"_id": "=1+1", "@a": "-x"})", R"({"_id": "'=1", "@a": "b"})"));
}

TEST(WriteCsvTest, RefusesNamesThatATableCannotHold) {
  EXPECT_THAT(Write(Documents(R"({"_id": 1, "a.b": 1})")), HasSubstr("no column for the field \"a.b\""));
  EXPECT_THAT(Write(Documents(R"({"_id": 1, "": 1})")), HasSubstr("its name is empty"));
}

document::Value AnyValue(std::minstd_rand& random, int kind) {
  const auto text = [&] {
    constexpr const char* kPieces[] = {"a", "12", "null", ",", ";", "\"", "\n", "\r",
                                       " ", "=",  "'",    "-", "#", "\t", "ö",  ":"};
    std::string all;
    for (size_t i = random() % 4; i > 0; --i) all += kPieces[random() % std::size(kPieces)];
    return all;
  };
  switch (kind) {
    case 0:
      return document::Value::String(text());
    case 1:
      return document::Value::Int32(static_cast<int32_t>(random()));
    case 2:
      return document::Value::Int64(static_cast<int64_t>(random()) * (random() % 2 == 0 ? 1 : 1'000'000'007));
    case 3:
      return document::Value::Double(static_cast<double>(random()) / (1.0 + static_cast<double>(random() % 1000)));
    case 4:
      return document::Value::Decimal(*document::DecimalFromString(random() % 2 == 0 ? "1.50" : "-3E+7"));
    case 5:
      return document::Value::Bool(random() % 2 == 0);
    case 6:
      return document::Value::Date(static_cast<int64_t>(random()) * 1000 * (random() % 2 == 0 ? 1 : -1) + 7);
    case 7:
      return document::Value::ObjectId("123456789012");
    case 8:
      return document::Value::Null();
    default:
      return document::Value::Document(document::Builder().Append("a.b", text()).Finish());
  }
}

// Columns of one type and of mixed ones, with all options.
TEST(WriteCsvTest, TheWayBackIsExact) {
  std::minstd_rand random(7);
  for (int round = 0; round < 300; ++round) {
    const size_t fields = 1 + random() % 5;
    std::vector<int> kinds;
    kinds.reserve(fields);
    for (size_t i = 0; i < fields; ++i) kinds.push_back(static_cast<int>(random() % 10));
    const bool mixed = random() % 3 == 0;
    std::vector<std::string> documents, expected;
    for (size_t row = 1 + random() % 6; row > 0; --row) {
      document::Builder builder;
      builder.Append("_id", static_cast<int32_t>(row));
      for (size_t i = 0; i < fields; ++i) {
        if (random() % 4 == 0) continue;
        const int kind = random() % 8 == 0 ? 8 : mixed ? static_cast<int>(random() % 10) : kinds[i];
        builder.Append(StrCat("f", i), AnyValue(random, kind));
      }
      documents.push_back(builder.Finish());
      expected.push_back(document::ToCanonicalJson(documents.back()));
    }
    OutputOptions options;
    options.decimal_comma = random() % 2 == 0;
    options.for_spreadsheet = random() % 2 == 0;
    options.separator = ",;\t"[random() % 3];
    std::string table = Write(documents, options);
    if (options.for_spreadsheet) table.erase(0, 3);
    std::vector<std::string> back =
        Read(table, {.separator = options.separator, .decimal_comma = options.decimal_comma});
    // The order of fields is that of the columns.
    ASSERT_EQ(back.size(), expected.size()) << table;
    for (size_t i = 0; i < back.size(); ++i) {
      const std::string again = document::DocumentFromJson(back[i]).value_or("");
      int count = 0;
      for (const document::Field& field : document::Fields(documents[i])) {
        ++count;
        const auto value = document::FindDirect(again, field.name);
        ASSERT_TRUE(value) << field.name << " in " << back[i] << "\n" << table;
        EXPECT_EQ(value->type(), field.value.type()) << field.name << "\n" << table;
        EXPECT_EQ(value->bytes(), field.value.bytes()) << field.name << "\n" << table;
      }
      for (auto field = document::Fields(again).begin(); field != std::default_sentinel; ++field) --count;
      EXPECT_EQ(count, 0) << table;
    }
  }
}

std::vector<std::string> DoubtsAbout(std::string text) {
  return ReadCsv(std::make_unique<CutSource>(std::move(text), 50), {}).value()->Doubts();
}

TEST(ReadCsvTest, NamesTheCellThatMakesAColumnText) {
  const std::string table = "id,amount\n1,n/a\n2,20.25\n3,7.75\n";
  EXPECT_THAT(DoubtsAbout(table), ElementsAre(HasSubstr(R"(amount is text, because line 2 has "n/a". --missing)")));
  EXPECT_THAT(Read(table).back(), HasSubstr(R"("amount": "7.75")"));
  EXPECT_EQ(Read(table, {.missing = {"n/a"}}), Read("id,amount\n1,\n2,20.25\n3,7.75\n"));
  EXPECT_THAT(DoubtsAbout("_id,n\n1,5\n2,5\nTotal,10\n"), ElementsAre(HasSubstr("--types _id:number")));
  EXPECT_THAT(DoubtsAbout("id,name\n1,Ann\n2,Bo\n3,7\n"), ElementsAre());
}

TEST(ReadCsvTest, ReadsDecimalCommasOnlyWhereTheyAreSure) {
  EXPECT_EQ(Read("id;total\n1;1234,50\n2;1.000,5\n"), Read("id,total\n1,1234.50\n2,1000.5\n"));
  for (const char* unsure : {"id;parts\n1;1,2\n", "size;total\n1.250;12,50\n"})
    EXPECT_THAT(DoubtsAbout(unsure), ::testing::Contains(HasSubstr("If that is a number: --decimal-comma"))) << unsure;
  EXPECT_THAT(DoubtsAbout("id;n\n1;12\n2;1.234\n"), ElementsAre(HasSubstr("line 3 has 1.234 in the column n")));
  EXPECT_THAT(DoubtsAbout("id;n\n1;1.5\n2;1.234\n"), ElementsAre());
}

TEST(ReadCsvTest, TrimsCellsWhenABlankFollowsEachSeparator) {
  EXPECT_EQ(Read("id, city\n1, Berlin\n2, \" Bonn\"\n"), Read("id,city\n1,Berlin\n2,\" Bonn\"\n"));
  EXPECT_THAT(Read("id,text\n1,a\n2, b\n").back(), HasSubstr(R"(" b")"));
  EXPECT_THAT(DoubtsAbout("id, city\n1, Berlin\n"), ElementsAre(HasSubstr("blanks around cells are removed")));
  EXPECT_THAT(Read("id, city\n1, Berlin\n", {.types = "city:string"}).back(), HasSubstr(R"(" Berlin")"));
}

TEST(ReadCsvTest, FindsTheHeaderBelowTitlesAndComments) {
  const std::string table = "id;city\r\n1;Berlin\r\n";
  for (const std::string before : {"# export\r\n# of May\r\n", "Cities\r\n\r\n", "Cities;\r\n;\r\n", "\r\n"})
    EXPECT_EQ(Read(before + table), Read(table)) << before;
  EXPECT_THAT(DoubtsAbout("#,name\nx,Ann\ny,Bo\n"), ElementsAre());
  EXPECT_THAT(Read("_id:string\na;b\nc;1\n"), ElementsAre(R"({"_id": "a;b"})", R"({"_id": "c;1"})"));
  const std::string unsure = "name\nSmith,John\nDoe,Jane\n";
  EXPECT_THAT(DoubtsAbout(unsure), ElementsAre(HasSubstr("To take that: --skip-lines 1")));
  EXPECT_THAT(Read(unsure, {.skipped_lines = 1}), ElementsAre(R"({"Smith": "Doe", "John": "Jane"})"));
  EXPECT_THAT(Read(unsure, {.skipped_lines = 9}), ElementsAre(HasSubstr("has no line 10")));
}

}  // namespace
}  // namespace terrane::formats
