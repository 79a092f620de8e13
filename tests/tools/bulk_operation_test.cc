#include "tools/bulk_operation.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/status.h"
#include "document/extended_json.h"

namespace terrane::tools {
namespace {

using ::testing::HasSubstr;

// "insert DOCUMENT", "update FILTER UPDATE multi upsert" and so on.
std::string Text(const v1::BulkOperation& operation) {
  const auto json = [](const std::string& bson) { return document::ToRelaxedJson(bson); };
  if (operation.has_insert()) return "insert " + json(operation.insert());
  if (operation.has_update()) {
    const auto& update = operation.update();
    return StrCat("update ", json(update.filter()), " ", json(update.update()), update.multi() ? " multi" : "",
                  update.upsert() ? " upsert" : "");
  }
  if (operation.has_replace()) {
    return StrCat("replace ", json(operation.replace().filter()), " ", json(operation.replace().replacement()),
                  operation.replace().upsert() ? " upsert" : "");
  }
  return StrCat("remove ", json(operation.remove().filter()), operation.remove().multi() ? " multi" : "");
}

TEST(BulkOperationTest, ReadsWhatMongoDbWrites) {
  const std::pair<const char*, const char*> cases[] = {
      {R"({"insert": {"_id": 1, "when": {"$date": "2024-01-31"}}})",
       R"(insert {"_id": 1, "when": {"$date": "2024-01-31T00:00:00Z"}})"},
      {R"({"insertOne": {"document": {"_id": 1}}})", R"(insert {"_id": 1})"},
      {R"({"updateOne": {"filter": {"a": {"$regex": "^b"}}, "update": {"$set": {"n": 1}}, "upsert": true}})",
       R"(update {"a": {"$regex": "^b"}} {"$set": {"n": 1}} upsert)"},
      {R"({"updateMany": {"update": {"$pull": {"t": {"$in": ["x"]}}}, "filter": {}}})",
       R"(update {} {"$pull": {"t": {"$in": ["x"]}}} multi)"},
      {R"({"updateOne": {"filter": {}, "update": {"$inc": {"t.$[x]": 1}}, "arrayFilters": [{"x": {"$gt": 2}}]}})",
       R"(update {} {"$inc": {"t.$[x]": 1}, "arrayFilters": [{"x": {"$gt": 2}}]})"},
      {R"({"updateOne": {"filter": {}, "update": [{"$unset": "a"}]}})", R"(update {} {"0": {"$unset": "a"}})"},
      {R"({"replaceOne": {"filter": {"_id": 1}, "replacement": {"n": 2}, "upsert": false}})",
       R"(replace {"_id": 1} {"n": 2})"},
      {R"({"deleteOne": {"filter": {"_id": 1}}})", R"(remove {"_id": 1})"},
      {"{\"deleteMany\":\n{\"filter\": {}}}", "remove {} multi"},
  };
  for (const auto& [json, expected] : cases) {
    const auto operation = ReadBulkOperation(json, 1, 1);
    ASSERT_TRUE(operation.ok()) << json << ": " << operation.status();
    EXPECT_EQ(Text(*operation), expected);
  }
}

TEST(BulkOperationTest, NamesThePlaceOfWhatIsWrong) {
  const std::pair<const char*, const char*> cases[] = {
      {R"({"upsertOne": {}})", "line 7 column 2: \"upsertOne\" is none of insert, "},
      {R"({"deleteOne": {"filter": {}}, "insert": {}})", "line 7 column 1: expected one name"},
      {R"({"deleteOne": {}})", "line 7 column 2: deleteOne needs \"filter\""},
      {R"({"deleteOne": 5})", "line 7 column 15: expected a document"},
      {R"({"deleteOne": {"filter": 5}})", "line 7 column 26: filter must be a document"},
      {R"({"updateOne": {"filter": {}, "update": {"$set": {}}, "upsert": 1}})", "upsert must be true or false"},
      {R"({"updateOne": {"filter": {}, "update": {"$set": {}}, "hint": 1}})", "updateOne has no option \"hint\""},
      {R"({"insert": {"d": {"$numberDecimal": "abc"}}})", "line 7 column"},
      {"{\"deleteOne\":\n{\"filter\": x}}", "line 8 column 12"},
      {"{\"insert\":\n {\"d\": {\"$oid\": 5}}}", "line 8 column"},
      {R"([1])", "line 7 column 1: expected {\"NAME\": ..} with insert"},
  };
  for (const auto& [json, expected] : cases) {
    const absl::Status status = ReadBulkOperation(json, 7, 1).status();
    EXPECT_TRUE(absl::IsInvalidArgument(status)) << json;
    EXPECT_THAT(std::string(MessageOf(status)), HasSubstr(expected)) << json;
  }
}

}  // namespace
}  // namespace terrane::tools
