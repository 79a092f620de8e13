// The three forms in which a request carries an update.
#include "document/update/update_request.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "documents.h"

namespace terrane::document {
namespace {

using testing::HasSubstr;

// What the update makes of a document that the filter matches, or the error.
std::string Updated(std::string_view doc, std::string_view filter, std::string_view update) {
  const auto bson = UpdateFromJson(update);
  if (!bson.ok()) return ErrorOf(bson);
  const auto parsed = ParseUpdateRequest(*bson);
  if (!parsed.ok()) return ErrorOf(parsed);
  const auto changed = parsed->ApplyToMatch(Filter::Parse(Doc(filter)).value(), Doc(doc));
  return changed.ok() ? ToRelaxedJson(*changed) : ErrorOf(changed);
}

TEST(UpdateRequestTest, CarriesOperatorsArrayFiltersAndStages) {
  const char* doc = R"({"_id": 1, "tags": ["new", "gift"]})";
  EXPECT_EQ(Updated(doc, "{}", R"({"$set": {"a": 1}})"), R"({"_id": 1, "tags": ["new", "gift"], "a": 1})");
  EXPECT_EQ(Updated(doc, R"({"tags": "gift"})", R"({"$set": {"tags.$": "x"}})"), R"({"_id": 1, "tags": ["new", "x"]})");
  EXPECT_EQ(Updated(doc, "{}", R"({"$set": {"tags.$[e]": "x"}, "arrayFilters": [{"e": {"$regex": "^n"}}]})"),
            R"({"_id": 1, "tags": ["x", "gift"]})");
  EXPECT_EQ(Updated(doc, "{}", R"( [{"$set": {"n": {"$size": "$tags"}}}, {"$unset": "tags"}])"),
            R"({"_id": 1, "n": 2})");
}

TEST(UpdateRequestTest, NamesWhatIsWrong) {
  EXPECT_THAT(Updated("{}", "{}", R"({"$set": {"a": 1}, "arrayFilters": {"x": 1}})"), HasSubstr("must be an array"));
  EXPECT_THAT(Updated("{}", "{}", R"({"$set": {"a": 1}, "arrayFilters": [1]})"),
              HasSubstr("element 0 is not a filter"));
  EXPECT_THAT(Updated("{}", "{}", R"({"$set": {"a": 1}, "arrayFilters": [{"x": 1}]})"), HasSubstr("x"));
  EXPECT_THAT(Updated("{}", "{}", R"([{"$match": {"a": 1}}])"), HasSubstr("$match"));
  EXPECT_THAT(Updated("{}", "{}", R"([1])"), HasSubstr("stage"));
}

}  // namespace
}  // namespace terrane::document
