// The expected details are those of MongoDB 7.0, in the order of the validator.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "document/builder.h"
#include "document/validator.h"
#include "documents.h"

namespace terrane::document::broken_rules_test {
namespace {

BrokenRules WhyNot(std::string_view rules, const std::string& doc) {
  const Validator validator = Validator::Parse(Doc(rules), {}).value();
  EXPECT_FALSE(validator.Accepts(doc, 1).value());
  return validator.WhyNot(doc, 1).value();
}

void ExpectDetails(const BrokenRules& broken, std::string_view json) {
  EXPECT_EQ(ToRelaxedJson(broken.details), ToRelaxedJson(Doc(json)));
}

TEST(BrokenRulesTest, NamesEachConditionOfAFilter) {
  const BrokenRules broken =
      WhyNot(R"({"a": {"$gt": 1, "$lt": 9}, "c": 5, "$or": [{"b": {"$type": "string"}}]})", Doc(R"({"a": 0, "b": 1})"));
  EXPECT_EQ(broken.text, R"(it does not match {"a": {"$gt": 1}}; it does not match {"c": 5}; )"
                         R"(it does not match {"$or": [{"b": {"$type": "string"}}]})");
  ExpectDetails(broken, R"({"operatorName": "$and", "clausesNotSatisfied": [
    {"index": 0, "details": {"operatorName": "$gt", "specifiedAs": {"a": {"$gt": 1}}, "reason": "comparison failed",
                             "consideredValue": 0}},
    {"index": 2, "details": {"operatorName": "$eq", "specifiedAs": {"c": 5}, "reason": "field was missing"}},
    {"index": 3, "details": {"operatorName": "$or", "clausesNotSatisfied": [
      {"index": 0, "details": {"operatorName": "$type", "specifiedAs": {"b": {"$type": "string"}},
                               "reason": "type did not match", "consideredValue": 1, "consideredType": "int"}}]}}]})");
}

TEST(BrokenRulesTest, NamesEachKeywordOfASchema) {
  const BrokenRules broken = WhyNot(
      R"({"$jsonSchema": {"title": "T", "additionalProperties": false, "required": ["x", "a", "y"], "properties": {
        "a": {"description": "D", "minimum": 1, "exclusiveMinimum": true}, "d": {"items": {"type": "string"}}}}})",
      Doc(R"({"a": 1, "d": ["a", 7], "z": 1})"));
  EXPECT_THAT(
      broken.text,
      testing::StartsWith(R"(field 'x' is required; field 'y' is required; field 'a' does not meet {"minimum": 1}; )"
                          R"(field 'd' does not meet {"items": {"type": "string"}}; the document does not meet)"));
  ExpectDetails(broken, R"({"operatorName": "$jsonSchema", "title": "T", "schemaRulesNotSatisfied": [
    {"operatorName": "required", "specifiedAs": {"required": ["x", "a", "y"]}, "missingProperties": ["x", "y"]},
    {"operatorName": "properties", "propertiesNotSatisfied": [
      {"propertyName": "a", "description": "D", "details": [
        {"operatorName": "minimum", "specifiedAs": {"minimum": 1}, "reason": "comparison failed", "consideredValue": 1}]},
      {"propertyName": "d", "details": [
        {"operatorName": "items", "reason": "At least one item did not match the sub-schema", "itemIndex": 1, "details": [
          {"operatorName": "type", "specifiedAs": {"type": "string"}, "reason": "type did not match",
           "consideredValue": 7, "consideredType": "int"}]}]}]},
    {"operatorName": "additionalProperties", "specifiedAs": {"additionalProperties": false},
     "additionalProperties": ["z"]}]})");
}

TEST(BrokenRulesTest, TellsNoMatchFromSeveralForOneOf) {
  const auto details = [](std::string_view rules) { return ToRelaxedJson(WhyNot(rules, Doc("{}")).details); };
  EXPECT_THAT(details(R"({"$jsonSchema": {"oneOf": [{}, {}]}})"), testing::HasSubstr("more than one"));
  EXPECT_THAT(details(R"({"$jsonSchema": {"oneOf": [{"required": ["a"]}]}})"),
              testing::HasSubstr(R"("schemasNotSatisfied": [{"index": 0, "details": [{"operatorName": "required")"));
}

TEST(BrokenRulesTest, StaysSmall) {
  Builder rules;
  Builder doc;
  for (int i = 0; i < 1000; ++i) {
    rules.Append(StrCat("field", i), i);
    doc.Append(StrCat("field", i), std::string(i % 2 == 0 ? 1000 : 5000, 'x'));
  }
  for (const std::string& json :
       {ToRelaxedJson(rules.Finish()), std::string(R"({"$jsonSchema": {"additionalProperties": false}})")}) {
    const BrokenRules broken = WhyNot(json, doc.Finish());
    EXPECT_LT(broken.details.size(), 12'000U);
    EXPECT_LT(broken.text.size(), 800U);
    EXPECT_THAT(broken.text, testing::EndsWith("; and perhaps more"));
  }
}

}  // namespace
}  // namespace terrane::document::broken_rules_test
