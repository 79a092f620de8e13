#include "cluster/routing/write_options.h"

#include <gtest/gtest.h>

#include "document/extended_json.h"

namespace terrane::routing {
namespace {

std::string Bson(std::string_view json) {
  return *document::DocumentFromJson(json, document::JsonMode::kQuery);
}

TEST(WriteOptionsTest, OlderFormsBecomeFieldsAndComeBack) {
  const std::string filter = Bson(R"({"name": "ann", "$collation": {"locale": "simple"}})");
  const std::string update = Bson(R"({"$set": {"a.$[x]": 1}, "arrayFilters": [{"x": 2}]})");
  v1::WriteStatement statement;
  statement.set_filter(filter);
  statement.set_update(update);
  MoveOptionsToFields(&statement);
  EXPECT_EQ(statement.filter(), Bson(R"({"name": "ann"})"));
  EXPECT_EQ(statement.update(), Bson(R"({"$set": {"a.$[x]": 1}})"));
  EXPECT_EQ(statement.options().collation(), Bson(R"({"locale": "simple"})"));
  EXPECT_TRUE(UpdateOf(statement, document::Collation()).ok());
  EXPECT_EQ(FilterWithOptions(statement), filter);
  EXPECT_EQ(UpdateWithOptions(statement), update);
}

TEST(WriteOptionsTest, DataAndMistakesStayWhereTheyAre) {
  for (const auto kind : {v1::WriteStatement::UPDATE, v1::WriteStatement::REPLACE, v1::WriteStatement::INSERT}) {
    for (const std::string& filter :
         {Bson(R"({"a": "$collation"})"), Bson(R"({"$collation": 1})"), std::string("$collation")}) {
      v1::WriteStatement statement;
      statement.set_kind(kind);
      statement.set_filter(filter);
      statement.set_update(Bson(R"({"arrayFilters": [1]})"));
      MoveOptionsToFields(&statement);
      EXPECT_EQ(statement.filter(), filter);
      EXPECT_EQ(statement.update(), Bson(R"({"arrayFilters": [1]})"));
      EXPECT_EQ(statement.options().ByteSizeLong(), 0U);
    }
  }
}

}  // namespace
}  // namespace terrane::routing
