// Arrays, sets and objects in expressions.
#include <gtest/gtest.h>

#include "expressions.h"

namespace terrane::document {
namespace {

TEST(ExpressionArraysTest, ElementsAreFoundByTheirPlace) {
  Check({
      {R"({"a": [1, 2, 3]})", R"({"$arrayElemAt": ["$a", 0]})", "1"},
      {R"({"a": [1, 2, 3]})", R"({"$arrayElemAt": ["$a", -2]})", "2"},
      {R"({"a": [1, 2, 3]})", R"({"$arrayElemAt": ["$a", 15]})", "missing"},
      {R"({"a": [1, 2, 3]})", R"({"$arrayElemAt": ["$a", -4]})", "missing"},
      {R"({"a": 5})", R"({"$arrayElemAt": ["$a", 0]})",
       "expression operator $arrayElemAt needs an array, not a value of type int"},
      {R"({"a": [1]})", R"({"$arrayElemAt": ["$a", 1.5]})",
       "expression operator $arrayElemAt needs a whole number of 32 bits as the index"},
      {"{}", R"({"$arrayElemAt": ["$a", 0]})", "null"},
      {R"({"a": [1, 2, 3]})", R"({"$first": "$a"})", "1"},
      {R"({"a": [1, 2, 3]})", R"({"$last": "$a"})", "3"},
      {R"({"a": []})", R"({"$last": "$a"})", "missing"},
      {R"({"a": null})", R"({"$first": "$a"})", "null"},
      {R"({"a": [1, 2, 3]})", R"({"$size": "$a"})", "3"},
      {"{}", R"({"$size": "$a"})", "expression operator $size needs an array, not a value of type missing"},
      {R"({"a": [1, 2.0]})", R"({"$in": [2, "$a"]})", "true"},
      {"{}", R"({"$in": [2, "$a"]})", "expression operator $in needs an array, not a value of type missing"},
      {R"({"a": [1, 2, 1]})", R"({"$indexOfArray": ["$a", 1]})", "0"},
      {R"({"a": [1, 2, 1]})", R"({"$indexOfArray": ["$a", 1, 1]})", "2"},
      {R"({"a": [1, 2, 1]})", R"({"$indexOfArray": ["$a", 1, 1, 2]})", "-1"},
      {R"({"a": [1]})", R"({"$isArray": "$a"})", "true"},
      {R"({"a": 1})", R"({"$isArray": ["$a"]})", "false"},
  });
}

TEST(ExpressionArraysTest, ArraysAreCutJoinedAndSorted) {
  Check({
      {R"({"a": [1, 2, 3]})", R"({"$slice": ["$a", 2]})", "[1, 2]"},
      {R"({"a": [1, 2, 3]})", R"({"$slice": ["$a", -2]})", "[2, 3]"},
      {R"({"a": [1, 2, 3]})", R"({"$slice": ["$a", 1, 1]})", "[2]"},
      {R"({"a": [1, 2, 3]})", R"({"$slice": ["$a", 15, 2]})", "[]"},
      {R"({"a": [1, 2, 3]})", R"({"$slice": ["$a", -15, 2]})", "[1, 2]"},
      {R"({"a": [1, 2, 3]})", R"({"$slice": ["$a", 1, 0]})",
       "expression operator $slice needs a positive count after the start"},
      {R"({"a": [1, 2]})", R"({"$concatArrays": ["$a", [3], []]})", "[1, 2, 3]"},
      {R"({"a": [1, 2]})", R"({"$concatArrays": ["$a", "$b"]})", "null"},
      {R"({"a": [1, 2]})", R"({"$reverseArray": "$a"})", "[2, 1]"},
      {"{}", R"({"$range": [0, 10, 3]})", "[0, 3, 6, 9]"},
      {"{}", R"({"$range": [3, 0, -1]})", "[3, 2, 1]"},
      {"{}", R"({"$range": [0, 5, -1]})", "[]"},
      {"{}", R"({"$range": [0, 5, 0]})", "expression operator $range needs a step other than 0"},
      {"{}", R"({"$range": [2147483646, 2147483647, 2]})", "[2147483646]"},
      {R"({"a": [3, 1, "x", null, 2]})", R"({"$sortArray": {"input": "$a", "sortBy": 1}})", R"([null, 1, 2, 3, "x"])"},
      {R"({"a": [{"n": 1, "x": {"y": 1}}, {"n": 2}, {"n": 1, "x": {"y": 3}}]})",
       R"({"$sortArray": {"input": "$a", "sortBy": {"n": -1, "x.y": -1}}})",
       R"([{"n": 2}, {"n": 1, "x": {"y": 3}}, {"n": 1, "x": {"y": 1}}])"},
      {R"({"a": [{"p": [{"x": 5}]}, {"p": [{"x": 1}]}]})", R"({"$sortArray": {"input": "$a", "sortBy": {"p.0.x": 1}}})",
       R"([{"p": [{"x": 1}]}, {"p": [{"x": 5}]}])"},
      {R"({"a": [1]})", R"({"$sortArray": {"input": "$a", "sortBy": 2}})",
       "expression operator $sortArray needs 1 or -1 as a direction in sortBy"},
      {R"({"a": [3, null, 1, 2]})", R"({"$maxN": {"n": 2, "input": "$a"}})", "[3, 2]"},
      {R"({"a": [3, null, 1, 2]})", R"({"$minN": {"n": 2, "input": "$a"}})", "[1, 2]"},
      {R"({"a": [3, null, 1, 2]})", R"({"$firstN": {"n": 2, "input": "$a"}})", "[3, null]"},
      {R"({"a": [3, null, 1, 2]})", R"({"$lastN": {"n": 20, "input": "$a"}})", "[3, null, 1, 2]"},
      {R"({"a": [3]})", R"({"$lastN": {"n": 0, "input": "$a"}})",
       "expression operator $lastN needs a whole number from 1 on as n"},
      {R"({"a": [1, 2], "b": ["x"]})", R"({"$zip": {"inputs": ["$a", "$b"]}})", R"([[1, "x"]])"},
      {R"({"a": [1, 2], "b": ["x"]})", R"({"$zip": {"inputs": ["$a", "$b"], "useLongestLength": true,
        "defaults": [0, "y"]}})",
       R"([[1, "x"], [2, "y"]])"},
      {R"({"a": [1, 2], "b": ["x"]})", R"({"$zip": {"inputs": ["$a", "$b"], "defaults": [0, 1]}})",
       "expression operator $zip takes defaults only with useLongestLength"},
      {R"({"a": [1, 2]})", R"({"$zip": {"inputs": ["$a", "$b"]}})", "null"},
  });
}

TEST(ExpressionArraysTest, LoopsGiveTheirVariablesAValue) {
  Check({
      {R"({"a": [1, 2, 3]})", R"({"$map": {"input": "$a", "as": "x", "in": {"$multiply": ["$$x", 2]}}})", "[2, 4, 6]"},
      {R"({"a": [1, 2, 3]})", R"({"$map": {"input": "$a", "in": "$b"}})", "[null, null, null]"},
      {R"({"a": null})", R"({"$map": {"input": "$a", "in": 1}})", "null"},
      {R"({"a": [1, 2, 3, 4]})", R"({"$filter": {"input": "$a", "cond": {"$gt": ["$$this", 1]}}})", "[2, 3, 4]"},
      {R"({"a": [1, 2, 3, 4]})", R"({"$filter": {"input": "$a", "cond": {"$gt": ["$$this", 1]}, "limit": 2}})",
       "[2, 3]"},
      {R"({"a": 1})", R"({"$filter": {"input": "$a", "cond": true}})",
       "expression operator $filter needs an array as input, not a value of type int"},
      {R"({"a": ["a", "b", "c"]})",
       R"({"$reduce": {"input": "$a", "initialValue": "", "in": {"$concat": ["$$value", "$$this"]}}})", R"("abc")"},
      {R"({"a": []})", R"({"$reduce": {"input": "$a", "initialValue": 5, "in": 6}})", "5"},
      // Inner loops have variables of their own.
      {R"({"a": [[1, 2], [3]]})",
       R"({"$map": {"input": "$a", "in": {"$reduce": {"input": "$$this", "initialValue": {"$size": "$$this"},
          "in": {"$add": ["$$value", "$$this"]}}}}})",
       "[5, 4]"},
  });
}

TEST(ExpressionArraysTest, SetsIgnoreOrderAndRepetition) {
  Check({
      {"{}", R"({"$setUnion": [[1, 2, 1], [3, 2.0]]})", "[1, 2, 3]"},
      {"{}", R"({"$setUnion": [[1], null]})", "null"},
      {"{}", R"({"$setIntersection": [[1, 2, 2, 3], [3, 2]]})", "[2, 3]"},
      {"{}", R"({"$setDifference": [[1, 2, 1, 3], [3]]})", "[1, 2]"},
      {"{}", R"({"$setEquals": [[1, 2], [2, 1, 1]]})", "true"},
      {"{}", R"({"$setEquals": [[1, 2], [2, 3]]})", "false"},
      {"{}", R"({"$setEquals": [[1], null]})", "expression operator $setEquals needs arrays, not a value of type null"},
      {"{}", R"({"$setIsSubset": [[1, 1], [2, 1]]})", "true"},
      {"{}", R"({"$setIsSubset": [[1, 4], [2, 1]]})", "false"},
      {"{}", R"({"$anyElementTrue": [[0, null, 1]]})", "true"},
      {"{}", R"({"$anyElementTrue": [[]]})", "false"},
      {"{}", R"({"$allElementsTrue": [[]]})", "true"},
      {"{}", R"({"$allElementsTrue": [["", [false], 0]]})", "false"},
  });
}

TEST(ExpressionArraysTest, ObjectsAreMergedAndTakenApart) {
  Check({
      {R"({"a": {"x": 1, "y": 2}, "b": {"x": 3, "z": 4}})", R"({"$mergeObjects": ["$a", "$b", null]})",
       R"({"x": 3, "y": 2, "z": 4})"},
      {R"({"a": [{"x": 1}, {"y": 2}]})", R"({"$mergeObjects": "$a"})", R"({"x": 1, "y": 2})"},
      {"{}", R"({"$mergeObjects": ["$a"]})", "{}"},
      {"{}", R"({"$mergeObjects": [1]})", "expression operator $mergeObjects needs objects, not a value of type int"},
      {R"({"a": {"x": 1, "y": [2]}})", R"({"$objectToArray": "$a"})", R"([{"k": "x", "v": 1}, {"k": "y", "v": [2]}])"},
      {"{}", R"({"$arrayToObject": [[["item", "abc"], ["qty", 25], ["item", "x"]]]})", R"({"item": "x", "qty": 25})"},
      {"{}", R"({"$arrayToObject": {"$literal": [{"k": "item", "v": "abc"}]}})", R"({"item": "abc"})"},
      {"{}", R"({"$arrayToObject": [[["item", "abc"], {"k": "a", "v": 1}]]})",
       "expression operator $arrayToObject needs elements that are all like [\"name\", value], or all like {k: "
       "\"name\", "
       "v: value}"},
      {R"({"a.b": 5})", R"({"$getField": "a.b"})", "5"},
      {R"({"a": {"$x": 5}})", R"({"$getField": {"field": {"$literal": "$x"}, "input": "$a"}})", "5"},
      {R"({"a": 5})", R"({"$getField": {"field": "x", "input": "$a"}})", "missing"},
      {R"({"a": {"b": 1}})", R"({"$setField": {"field": "c.d", "input": "$a", "value": 2}})", R"({"b": 1, "c.d": 2})"},
      {R"({"a": {"b": 1, "c": 2}})", R"({"$setField": {"field": "b", "input": "$a", "value": "$$REMOVE"}})",
       R"({"c": 2})"},
      {R"({"a": {"b": 1, "c": 2}})", R"({"$unsetField": {"field": "b", "input": "$a"}})", R"({"c": 2})"},
      {"{}", R"({"$binarySize": "Münster"})", "8"},
      {"{}", R"({"$binarySize": {"$binary": {"base64": "AAEC", "subType": "00"}}})", "3"},
      {R"({"a": 1})", R"({"$bsonSize": "$$ROOT"})", "12"},
  });
}

}  // namespace
}  // namespace terrane::document
