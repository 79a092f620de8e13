// Arithmetic, accumulators and conversions in expressions.
#include <gtest/gtest.h>

#include <cmath>
#include <limits>

#include "document/expression/expression_sum.h"
#include "expressions.h"

namespace terrane::document {
namespace {

TEST(ExpressionNumbersTest, SumsHaveTheNarrowestTypeThatFits) {
  Check({
      {R"({"a": 1, "b": 2})", R"({"$add": ["$a", "$b"]})", "3"},
      {R"({"a": 1, "b": 2.5})", R"({"$add": ["$a", "$b"]})", "3.5"},
      {"{}", R"({"$add": []})", "0"},
      {"{}", R"({"$add": [2147483647, 1]})", R"({"$numberLong": "2147483648"})"},
      {"{}", R"({"$add": [{"$numberLong": "5"}, 1]})", R"({"$numberLong": "6"})"},
      {"{}", R"({"$add": [{"$numberLong": "9223372036854775807"}, 1]})",
       R"({"$numberDouble": "9.2233720368547758e18"})"},
      {"{}", R"({"$add": [{"$numberDecimal": "1.50"}, 1]})", R"({"$numberDecimal": "2.50"})"},
      {"{}", R"({"$add": [0.1, 0.2, 0.3]})", "0.6"},
      {"{}", R"({"$add": [1e100, 1, -1e100]})", "1.0"},
      {"{}", R"({"$add": [{"$numberDouble": "Infinity"}, 1]})", R"({"$numberDouble": "Infinity"})"},
      {"{}", R"({"$add": [{"$numberDouble": "Infinity"}, {"$numberDouble": "-Infinity"}, 1]})",
       R"({"$numberDouble": "NaN"})"},
      {"{}", R"({"$add": [1, null]})", "null"},
      {"{}", R"({"$add": [1, "$a"]})", "null"},
      {R"({"a": "x"})", R"({"$add": [1, "$a"]})",
       "expression operator $add needs numbers and dates, not a value of type string"},
      {R"({"a": {"$date": "2024-01-31T00:00:00Z"}})", R"({"$add": ["$a", 1500]})",
       R"({"$date": "2024-01-31T00:00:01.5Z"})"},
      {R"({"a": {"$date": "2024-01-31T00:00:00Z"}})", R"({"$add": ["$a", "$a"]})",
       "expression operator $add can add only one date"},
  });
}

TEST(ExpressionNumbersTest, DifferencesProductsAndQuotients) {
  Check({
      {"{}", R"({"$subtract": [5, 7]})", "-2"},
      {"{}", R"({"$subtract": [-2147483648, 1]})", R"({"$numberLong": "-2147483649"})"},
      {"{}", R"({"$subtract": [{"$numberLong": "-9223372036854775808"}, 1]})",
       R"({"$numberDouble": "-9.2233720368547758e18"})"},
      {"{}", R"({"$subtract": [{"$numberDecimal": "1.5"}, 2]})", R"({"$numberDecimal": "-0.5"})"},
      {"{}", R"({"$subtract": [null, "x"]})", "null"},
      {R"({"a": {"$date": "2024-01-31T00:00:01Z"}, "b": {"$date": "2024-01-31T00:00:00Z"}})",
       R"({"$subtract": ["$a", "$b"]})", R"({"$numberLong": "1000"})"},
      {R"({"a": {"$date": "2024-01-31T00:00:01Z"}})", R"({"$subtract": ["$a", 1000]})",
       R"({"$date": "2024-01-31T00:00:00Z"})"},
      {"{}", R"({"$subtract": [1, {"$date": "2024-01-31T00:00:01Z"}]})",
       "expression operator $subtract needs numbers, not a value of type date"},
      {"{}", R"({"$multiply": [3, 4]})", "12"},
      {"{}", R"({"$multiply": [2147483647, 2]})", R"({"$numberLong": "4294967294"})"},
      {"{}", R"({"$multiply": [{"$numberLong": "9223372036854775807"}, 2]})",
       R"({"$numberDouble": "1.8446744073709552e19"})"},
      {"{}", R"({"$multiply": [{"$numberDecimal": "1.50"}, 2]})", R"({"$numberDecimal": "3.00"})"},
      {"{}", R"({"$multiply": []})", "1"},
      {"{}", R"({"$divide": [6, 3]})", "2.0"},
      {"{}", R"({"$divide": [1, 8]})", "0.125"},
      {"{}", R"({"$divide": [{"$numberDecimal": "1"}, 8]})", R"({"$numberDecimal": "0.125"})"},
      {"{}", R"({"$divide": [{"$numberDecimal": "1"}, 3]})",
       R"({"$numberDecimal": "0.3333333333333333333333333333333333"})"},
      {"{}", R"({"$divide": [{"$numberDecimal": "2"}, 3]})",
       R"({"$numberDecimal": "0.6666666666666666666666666666666667"})"},
      {"{}", R"({"$divide": [1, 0]})", "expression operator $divide cannot divide by 0"},
      {"{}", R"({"$divide": [1, null]})", "null"},
      {"{}", R"({"$mod": [17, 5]})", "2"},
      {"{}", R"({"$mod": [-17, 5]})", "-2"},
      {"{}", R"({"$mod": [17, 5.0]})", "2.0"},
      {"{}", R"({"$mod": [17.5, 5]})", "2.5"},
      {"{}", R"({"$mod": [{"$numberDecimal": "17.5"}, 5]})", R"({"$numberDecimal": "2.5"})"},
      {"{}", R"({"$mod": [{"$numberDecimal": "1E+30"}, 7]})", R"({"$numberDecimal": "1"})"},
      {"{}", R"({"$mod": [{"$numberLong": "-9223372036854775808"}, -1]})", R"({"$numberLong": "0"})"},
      {"{}", R"({"$mod": [1, 0]})", "expression operator $mod cannot divide by 0"},
  });
}

TEST(ExpressionNumbersTest, RoundingIsHalfToEven) {
  Check({
      {"{}", R"({"$round": [10.5, 0]})", "10.0"},
      {"{}", R"({"$round": [11.5]})", "12.0"},
      {"{}", R"({"$round": -5.5})", "-6.0"},
      {"{}", R"({"$round": [19.25, 1]})", "19.2"},
      {"{}", R"({"$round": [28.73, 1]})", "28.7"},
      {"{}", R"({"$round": [2.675, 2]})", "2.67"},
      {"{}", R"({"$round": [10, 3]})", "10"},
      {"{}", R"({"$round": [1234, -2]})", "1200"},
      {"{}", R"({"$round": [2147483647, -1]})", R"({"$numberLong": "2147483650"})"},
      {"{}", R"({"$round": [{"$numberLong": "9223372036854775807"}, -1]})",
       "expression operator $round gives a number that does not fit into a long"},
      {"{}", R"({"$round": [{"$numberDecimal": "2.345"}, 2]})", R"({"$numberDecimal": "2.34"})"},
      {"{}", R"({"$round": [{"$numberDecimal": "2.5"}, 2]})", R"({"$numberDecimal": "2.50"})"},
      {"{}", R"({"$add": [{"$numberDecimal": "1"}, 0.1]})", R"({"$numberDecimal": "1.100000000000000"})"},
      {"{}", R"({"$round": [1, 101]})", "expression operator $round needs a whole number from -20 to 100 as the place"},
      {"{}", R"({"$trunc": [7.85, 1]})", "7.8"},
      {"{}", R"({"$trunc": [-7.85]})", "-7.0"},
      {"{}", R"({"$trunc": [1999, -3]})", "1000"},
      {"{}", R"({"$ceil": 7.2})", "8.0"},
      {"{}", R"({"$ceil": {"$numberDecimal": "-2.8"}})", R"({"$numberDecimal": "-2"})"},
      {"{}", R"({"$floor": -2.8})", "-3.0"},
      {"{}", R"({"$floor": 5})", "5"},
      {"{}", R"({"$floor": null})", "null"},
      {"{}", R"({"$abs": -3})", "3"},
      {"{}", R"({"$abs": {"$numberDecimal": "-1.5"}})", R"({"$numberDecimal": "1.5"})"},
      {"{}", R"({"$abs": -2147483648})", R"({"$numberLong": "2147483648"})"},
      {"{}", R"({"$abs": "x"})", "expression operator $abs needs a number, not a value of type string"},
  });
}

TEST(ExpressionNumbersTest, RootsPowersAndLogarithms) {
  Check({
      {"{}", R"({"$sqrt": 25})", "5.0"},
      {"{}", R"({"$sqrt": -1})", "expression operator $sqrt needs a number that is not negative"},
      {"{}", R"({"$sqrt": {"$numberDecimal": "2"}})", R"({"$numberDecimal": "1.414213562373095048801688724209698"})"},
      {"{}", R"({"$sqrt": {"$numberDecimal": "1E+4000"}})", R"({"$numberDecimal": "1E+2000"})"},
      {"{}", R"({"$pow": [5, 2]})", "25"},
      {"{}", R"({"$pow": [5, -2]})", "0.04"},
      {"{}", R"({"$pow": [-1, -3]})", "-1"},
      {"{}", R"({"$pow": [2, 40]})", R"({"$numberLong": "1099511627776"})"},
      {"{}", R"({"$pow": [2, 64]})", "1.8446744073709552e19"},
      {"{}", R"({"$pow": [0, -1]})", "expression operator $pow cannot raise 0 to a negative power"},
      {"{}", R"({"$pow": [{"$numberDecimal": "1.1"}, 2]})",
       R"({"$numberDecimal": "1.210000000000000000000000000000000"})"},
      {"{}", R"({"$exp": 0})", "1.0"},
      {"{}", R"({"$ln": 1})", "0.0"},
      {"{}", R"({"$ln": 0})", "expression operator $ln needs a positive number"},
      {"{}", R"({"$log": [100, 10]})", "2.0"},
      {"{}", R"({"$log": [100, 1]})", "expression operator $log needs a positive base other than 1"},
      {"{}", R"({"$log10": 1000})", "3.0"},
  });
}

// 30 digits of the true values.
TEST(ExpressionNumbersTest, AnglesBitsAndPercentilesCheckTheirOperands) {
  Check({
      {"{}", R"({"$sin": "$a"})", "null"},
      {"{}", R"({"$atan2": [1, 0]})", "1.5707963267948966"},
      {"{}", R"({"$type": {"$cos": {"$numberDecimal": "1"}}})", R"("decimal")"},
      {"{}", R"({"$acos": 2})", "expression operator $acos needs a number from -1 to 1"},
      {"{}", R"({"$tan": {"$numberDouble": "Infinity"}})", "expression operator $tan needs a finite number"},
      {"{}", R"({"$bitAnd": []})", "-1"},
      {"{}", R"({"$bitOr": [1, {"$numberLong": "2"}]})", R"({"$numberLong": "3"})"},
      {"{}", R"({"$bitNot": 1.0})", "expression operator $bitNot needs an int or a long, not a value of type double"},
      {"{}", R"({"$median": {"input": [4, "x", 1, 3, 2], "method": "approximate"}})", "2.0"},
      {"{}", R"({"$percentile": {"input": [], "p": [0, 1], "method": "approximate"}})", "[null, null]"},
      {"{}", R"({"$percentile": {"input": 1, "p": [2], "method": "approximate"}})",
       "expression operator $percentile needs an array of numbers from 0 to 1 as p"},
  });
}

TEST(ExpressionNumbersTest, DecimalFunctionsAreRightToThirtyDigits) {
  const std::pair<const char*, const char*> cases[] = {
      {R"({"$exp": {"$numberDecimal": "1"}})", "2.71828182845904523536028747135"},
      {R"({"$exp": {"$numberDecimal": "-10.5"}})", "0.0000275364493497471578574110971"},
      {R"({"$ln": {"$numberDecimal": "2"}})", "0.693147180559945309417232121458"},
      {R"({"$ln": {"$numberDecimal": "1E-6000"}})", "-13815.5105579642741041079487281"},
      {R"({"$ln": {"$numberDecimal": "0.9999999999"}})", "-1.00000000005000000000333333333"},
      {R"({"$ln": {"$numberDecimal": "1.09"}})", "0.0861776962410523323413335428404"},
      {R"({"$pow": [{"$numberDecimal": "1.0000000001"}, {"$numberDecimal": "10000000000.5"}]})",
       "2.71828182845904523536255270620"},
      {R"({"$log10": {"$numberDecimal": "2"}})", "0.301029995663981195213738894724"},
      {R"({"$pow": [{"$numberDecimal": "2"}, 0.5]})", "1.41421356237309504880168872420"},
  };
  for (const auto& [expression, digits] : cases) {
    EXPECT_TRUE(Outcome("{}", expression).find(digits) != std::string::npos) << expression << Outcome("{}", expression);
  }
}

TEST(ExpressionNumbersTest, AccumulatorsTakeOneArrayOrSeveralOperands) {
  Check({
      {R"({"a": [1, 2, "x", null, 3.5]})", R"({"$sum": "$a"})", "6.5"},
      {R"({"a": [1, 2], "b": 3})", R"({"$sum": ["$a", "$b"]})", "3"},
      {"{}", R"({"$sum": "$a"})", "0"},
      {R"({"a": [1, 2, 4]})", R"({"$avg": "$a"})", R"({"$numberDouble": "2.3333333333333335"})"},
      {R"({"a": []})", R"({"$avg": "$a"})", "null"},
      {R"({"a": [1, {"$numberDecimal": "2"}]})", R"({"$avg": "$a"})", R"({"$numberDecimal": "1.5"})"},
      {R"({"a": [3, null, "x", 7]})", R"({"$max": "$a"})", R"("x")"},
      {R"({"a": [3, null, "x", 7]})", R"({"$min": "$a"})", "3"},
      {R"({"a": 3})", R"({"$max": ["$a", 5, "$b"]})", "5"},
      {"{}", R"({"$min": "$a"})", "null"},
      {R"({"a": [2, 4, 4, 4, 5, 5, 7, 9]})", R"({"$stdDevPop": "$a"})", "2.0"},
      {R"({"a": [1, 3]})", R"({"$stdDevSamp": "$a"})", R"({"$numberDouble": "1.4142135623730951"})"},
      {R"({"a": [1]})", R"({"$stdDevSamp": "$a"})", "null"},
  });
}

TEST(ExpressionNumbersTest, SumsCanBeMerged) {
  const std::vector<Value> numbers = {Value::Int32(5), Value::Double(0.1), Value::Int64(1LL << 62), Value::Double(-0.7),
                                      Value::Int64(1LL << 62)};
  NumberSum all;
  NumberSum merged;
  for (const Value& number : numbers) {
    all.Add(number);
    NumberSum one;
    one.Add(number);
    merged.Merge(*NumberSum::FromState(one.State()));
  }
  EXPECT_EQ(ToCanonicalJson(merged.Total()), ToCanonicalJson(all.Total()));
  EXPECT_EQ(ToCanonicalJson(merged.Average()), ToCanonicalJson(all.Average()));
  EXPECT_EQ(merged.count(), 5);
  EXPECT_EQ(NumberSum::FromState(Value::Int32(1)), std::nullopt);
}

TEST(ExpressionNumbersTest, ConversionsNameWhatCannotBeConverted) {
  Check({
      {"{}", R"({"$type": "$a"})", R"("missing")"},
      {R"({"a": 5})", R"({"$type": "$a"})", R"("int")"},
      {R"({"a": 5})", R"({"$isNumber": "$a"})", "true"},
      {R"({"a": "5"})", R"({"$isNumber": "$a"})", "false"},
      {"{}", R"({"$toInt": "42"})", "42"},
      {"{}", R"({"$toInt": 2.9})", "2"},
      {"{}", R"({"$toInt": "2.9"})", "expression operator $toInt cannot convert: '2.9' is not such a number"},
      {"{}", R"({"$toInt": 3000000000})",
       "expression operator $toInt cannot convert: the number does not fit into int"},
      {"{}", R"({"$toInt": {"$numberDouble": "NaN"}})",
       "expression operator $toInt cannot convert: the number does not fit into int"},
      {"{}", R"({"$toLong": "-7"})", R"({"$numberLong": "-7"})"},
      {"{}", R"({"$toLong": {"$date": "1970-01-01T00:00:01Z"}})", R"({"$numberLong": "1000"})"},
      {"{}", R"({"$toDouble": "-5.5"})", "-5.5"},
      {"{}", R"({"$toDouble": true})", "1.0"},
      {"{}", R"({"$toDecimal": "5.50"})", R"({"$numberDecimal": "5.50"})"},
      {"{}", R"({"$toDecimal": 0.1})", R"({"$numberDecimal": "0.100000000000000"})"},
      {"{}", R"({"$toString": 2.5})", R"("2.5")"},
      {"{}", R"({"$toString": true})", R"("true")"},
      {"{}", R"({"$toString": {"$oid": "5ab9c3da31c2ab715d421285"}})", R"("5ab9c3da31c2ab715d421285")"},
      {"{}", R"({"$toString": {"$date": "2018-03-27T16:58:51.538Z"}})", R"("2018-03-27T16:58:51.538Z")"},
      {"{}", R"({"$toString": [[1]]})",
       "expression operator $toString cannot convert: a value of type array cannot become string"},
      {"{}", R"({"$toBool": "false"})", "true"},
      {"{}", R"({"$toBool": 0})", "false"},
      {"{}", R"({"$toDate": "2018-03-20 11:00:06 +0500"})", R"({"$date": "2018-03-20T06:00:06Z"})"},
      {"{}", R"({"$toDate": "2018-03-03"})", R"({"$date": "2018-03-03T00:00:00Z"})"},
      {"{}", R"({"$toDate": {"$oid": "5ab9c3da31c2ab715d421285"}})", R"({"$date": "2018-03-27T04:08:58Z"})"},
      {"{}", R"({"$toDate": 5})", "expression operator $toDate cannot convert: a value of type int cannot become date"},
      {"{}", R"({"$toObjectId": "5ab9cbfa31c2ab715d42129e"})", R"({"$oid": "5ab9cbfa31c2ab715d42129e"})"},
      {"{}", R"({"$toObjectId": "5ab"})",
       "expression operator $toObjectId cannot convert: the text does not have the 24 hexadecimal digits of an "
       "objectId"},
      {"{}", R"({"$toInt": null})", "null"},
      {"{}", R"({"$convert": {"input": "x", "to": "int", "onError": "no"}})", R"("no")"},
      {"{}", R"({"$convert": {"input": "$a", "to": "int", "onNull": 0}})", "0"},
      {"{}", R"({"$convert": {"input": "5", "to": 18}})", R"({"$numberLong": "5"})"},
      {"{}", R"({"$convert": {"input": "5", "to": "int", "onError": {"$divide": [1, 0]}}})", "5"},
      {"{}", R"({"$convert": {"input": "5", "to": "text"}})",
       "expression operator $convert needs one of these types as to: double, string, objectId, bool, date, int, long, "
       "decimal, binData"},
  });
}

}  // namespace
}  // namespace terrane::document
