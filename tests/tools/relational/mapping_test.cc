#include "tools/relational/mapping.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/status.h"
#include "document/extended_json.h"
#include "tools/relational/row_changes.h"
#include "tools/relational/shape.h"

namespace terrane::relational {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

absl::StatusOr<Shape> ShapeOf(const std::string& rule) {
  TERRANE_ASSIGN_OR_RETURN(const Mapping mapping, ParseMapping(R"({"source": "mysql://u@h/d", "d.t": )" + rule + "}"));
  TERRANE_ASSIGN_OR_RETURN(const Tables tables, DescribedTables(mapping));
  TERRANE_ASSIGN_OR_RETURN(const std::vector<Shape> shapes, BindMapping(mapping, tables));
  return shapes.front();
}

// The cell for a value, or the error.
std::string CellFor(const std::string& type, const std::string& json) {
  Member member{ColumnOfType("c", type), "c"};
  member.form = *NaturalForm(member.column);
  const absl::StatusOr<std::string> cell = CellOfValue(member, *document::ValueFromJson(json));
  return cell.value_or(std::string(MessageOf(cell.status())));
}

TEST(MappingTest, NamesThePlaceOfAMistake) {
  const std::string table = R"({"key": "id", "columns": {"id": "int", "a": "text", "b": "float"}, )";
  const std::pair<const char*, const char*> cases[] = {
      {R"("field": {})", "d.t: field: no such setting. Did you mean fields?"},
      {R"("fields": {"a": 1})", "fields: a: expected a name, null or an object"},
      {R"("fields": {"c": null})", "table t has no column c"},
      {R"("fields": {"a": "b"})", "two fields are named b"},
      {R"("fields": {"a": "_id"})", "two fields are named _id"},
      {R"("fields": {"a": "x.y"})", "has a dot"},
      {R"("fields": {"id": null})", "a key cannot be dropped"},
      {R"("fields": {"b": {"type": "int"}})", "float cannot become \"int\". Types: string"},
      {R"("embed": {"x": {}})", "\"by\" must name"},
      {R"("embed": {"x": {"by": "id", "embed": {}}})", "only one level"},
      {R"("embed": {"x": {"by": "p", "key": "p", "columns": {"p": "char"}}})", "p is char, but the key is int"}};
  for (const auto& [settings, message] : cases)
    EXPECT_THAT(ShapeOf(table + settings + "}").status().ToString(), HasSubstr(message));
  EXPECT_THAT(ShapeOf(R"x({"key": "id", "columns": {"id": "int", "v": "vector(3)"}})x").status().ToString(),
              HasSubstr("t.v: Terrane has no type for vector(3)"));
}

TEST(MappingTest, RefusesPasswordsWithoutShowingThem) {
  for (const char* const uri :
       {"mysql://u:sesame@h/d", "mysql://u:sesame@h", "mysql://u:sesame", "mysql://u@h/d?password=sesame"}) {
    const absl::Status status = ParseMapping(StrCat(R"({"d.t": {}, "source": ")", uri, "\"}")).status();
    EXPECT_TRUE(absl::IsInvalidArgument(status)) << uri;
    EXPECT_THAT(status.ToString(), testing::Not(HasSubstr("sesame")));
  }
}

TEST(MappingTest, RoundsValuesToWhatTheColumnHolds) {
  EXPECT_EQ(CellFor("decimal(5,2)", "9.995"), "10.00");
  EXPECT_EQ(CellFor("decimal(5,2)", "-0.004"), "0.00");
  EXPECT_EQ(CellFor("decimal(5,2)", R"({"$numberDecimal": "-5E-3"})"), "-0.01");
  EXPECT_EQ(CellFor("decimal(5,0)", R"({"$numberDecimal": "1.2E+3"})"), "1200");
  EXPECT_EQ(CellFor("datetime(1)", R"({"$date": "1969-12-31T23:59:59.999Z"})"), "1969-12-31 23:59:59.9");
  EXPECT_EQ(CellFor("set('b','a')", R"(["a", "b", "a"])"), "b,a");
}

TEST(MappingTest, RefusesValuesThatTheColumnCannotTake) {
  EXPECT_EQ(CellFor("int", "1.5"), "expected a whole number");
  EXPECT_THAT(CellFor("int", "\"1\""), HasSubstr("found a value of type string"));
  EXPECT_THAT(CellFor("decimal(5,2)", R"({"$numberDecimal": "Infinity"})"), HasSubstr("finite"));
  EXPECT_THAT(CellFor("float", "1e39"), HasSubstr("fits float"));
  EXPECT_THAT(CellFor("json", R"([{"$date": 1}])"), HasSubstr("no values of type date"));
}

TEST(MappingTest, ReadsUtf8InALatin1ColumnAsBytes) {
  const auto shape =
      ShapeOf(R"({"key": "id", "columns": {"id": "int", "a": "text"}, "fields": {"a": {"bytes": "utf8"}}})");
  ASSERT_TRUE(shape.ok()) << shape.status();
  int64_t zero_dates = 0;
  EXPECT_EQ(SelectExpression(shape->root.members[1], "p"), "CAST(p.`a` AS BINARY)");
  EXPECT_THAT(shape->Document({{"1", "\xe4"}}, &zero_dates).status().ToString(), HasSubstr("t.a: expected UTF-8"));
}

TEST(MappingTest, KeepsEqualRowsWhenTheirKeyIsDropped) {
  const auto shape = ShapeOf(R"({"key": "id", "columns": {"id": "int"}, "embed": {"tags": {
      "by": "p", "key": "id", "columns": {"id": "int", "p": "int", "tag": "text"}, "fields": {"id": null}}}})");
  ASSERT_TRUE(shape.ok()) << shape.status();
  const RowSet rows{{"1"}, {{{"7", "1", "old"}, {"8", "1", "kept"}}}};
  const std::string stored = *document::DocumentFromJson(R"({"_id": 1, "tags": [{"tag": "kept"}, {"tag": "it's"}]})");
  EXPECT_THAT(ChangesOfRows(*shape, &rows, stored)->statements,
              ElementsAre("DELETE FROM `d`.`tags` WHERE `id` = 7",
                          "INSERT INTO `d`.`tags` (`p`, `tag`) VALUES (1, _utf8mb4 x'69742773')"));
}

}  // namespace
}  // namespace terrane::relational
