// Internal: the functions of the operators, by file. expression_operators.cc has their names and operands.
#pragma once

#include "document/expression/expression_node.h"

namespace terrane::document::expression {

// expression_compare.cc
Result Cmp(const Call& call);
Result Eq(const Call& call);
Result Ne(const Call& call);
Result Gt(const Call& call);
Result Gte(const Call& call);
Result Lt(const Call& call);
Result Lte(const Call& call);
Result Not(const Call& call);
Result And(const ExpressionNode& node, Evaluation* evaluation);
Result Or(const ExpressionNode& node, Evaluation* evaluation);
Result IfNull(const ExpressionNode& node, Evaluation* evaluation);
Result Cond(const ExpressionNode& node, Evaluation* evaluation);
// Its first half.
absl::StatusOr<const ExpressionNode*> ChooseBranch(const ExpressionNode& node, Evaluation* evaluation);
absl::StatusOr<NodePtr> ParseSwitch(NodeParser& parser, const Operator& op, ValueView operand);

// expression_arithmetic.cc
Result AddAll(const Call& call);
Result Subtract(const Call& call);
Result MultiplyAll(const Call& call);
Result DivideTwo(const Call& call);
Result Mod(const Call& call);

// expression_math.cc
Result Abs(const Call& call);
Result Ceil(const Call& call);
Result Floor(const Call& call);
Result Round(const Call& call);
Result Trunc(const Call& call);
Result Sqrt(const Call& call);
Result Exp(const Call& call);
Result NaturalLog(const Call& call);
Result Log10(const Call& call);
Result Log(const Call& call);
Result Pow(const Call& call);

// expression_angles.cc
Result Acos(const Call& call);
Result Acosh(const Call& call);
Result Asin(const Call& call);
Result Asinh(const Call& call);
Result Atan(const Call& call);
Result Atanh(const Call& call);
Result Cos(const Call& call);
Result Cosh(const Call& call);
Result Sin(const Call& call);
Result Sinh(const Call& call);
Result Tan(const Call& call);
Result Tanh(const Call& call);
Result DegreesToRadians(const Call& call);
Result RadiansToDegrees(const Call& call);
Result Atan2(const Call& call);

// expression_bits.cc
Result BitAnd(const Call& call);
Result BitOr(const Call& call);
Result BitXor(const Call& call);
Result BitNot(const Call& call);
Result TsSecond(const Call& call);
Result TsIncrement(const Call& call);

// expression_accumulators.cc
Result Median(const Call& call);
Result Percentile(const Call& call);
Result Sum(const Call& call);
Result Avg(const Call& call);
Result Max(const Call& call);
Result Min(const Call& call);
Result StdDevPop(const Call& call);
Result StdDevSamp(const Call& call);

// expression_strings.cc
Result Concat(const Call& call);
Result ToLower(const Call& call);
Result ToUpper(const Call& call);
Result StrCaseCmp(const Call& call);
Result StrLenBytes(const Call& call);
Result StrLenCp(const Call& call);
Result SubstrCp(const Call& call);
Result SubstrBytes(const Call& call);
Result IndexOfBytes(const Call& call);
Result IndexOfCp(const Call& call);
Result Split(const Call& call);
Result Trim(const Call& call);
Result LTrim(const Call& call);
Result RTrim(const Call& call);
Result ReplaceOne(const Call& call);
Result ReplaceAll(const Call& call);

// expression_regex.cc
absl::Status PrepareRegex(ExpressionNode* node);
Result RegexMatch(const Call& call);
Result RegexFind(const Call& call);
Result RegexFindAll(const Call& call);

// expression_arrays.cc
Result ArrayElemAt(const Call& call);
Result First(const Call& call);
Result Last(const Call& call);
Result Size(const Call& call);
Result In(const Call& call);
Result IsArrayValue(const Call& call);
Result ConcatArrays(const Call& call);
Result Slice(const Call& call);
Result ReverseArray(const Call& call);
Result Range(const Call& call);
Result IndexOfArray(const Call& call);
Result Zip(const Call& call);
Result SortArray(const Call& call);
Result FirstN(const Call& call);
Result LastN(const Call& call);
Result MaxN(const Call& call);
Result MinN(const Call& call);

// expression_loops.cc
absl::StatusOr<NodePtr> ParseLet(NodeParser& parser, const Operator& op, ValueView operand);
absl::StatusOr<NodePtr> ParseMap(NodeParser& parser, const Operator& op, ValueView operand);
absl::StatusOr<NodePtr> ParseFilterOfArray(NodeParser& parser, const Operator& op, ValueView operand);

// expression_reduce.cc
absl::StatusOr<NodePtr> ParseReduce(NodeParser& parser, const Operator& op, ValueView operand);

// expression_sets.cc
Result SetUnion(const Call& call);
Result SetIntersection(const Call& call);
Result SetDifference(const Call& call);
Result SetEquals(const Call& call);
Result SetIsSubset(const Call& call);
Result AnyElementTrue(const Call& call);
Result AllElementsTrue(const Call& call);

// expression_objects.cc
Result MergeObjects(const Call& call);
Result ArrayToObject(const Call& call);
Result ObjectToArray(const Call& call);
absl::StatusOr<NodePtr> ParseGetField(NodeParser& parser, const Operator& op, ValueView operand);
Result GetField(const Call& call);
Result SetField(const Call& call);
Result UnsetField(const Call& call);
absl::StatusOr<NodePtr> ParseLiteral(NodeParser& parser, const Operator& op, ValueView operand);
absl::StatusOr<NodePtr> ParseMeta(NodeParser& parser, const Operator& op, ValueView operand);

// expression_types.cc
Result Convert(const ExpressionNode& node, Evaluation* evaluation);
Result ToBool(const Call& call);
Result ToDate(const Call& call);
Result ToDecimalValue(const Call& call);
Result ToDoubleValue(const Call& call);
Result ToInt(const Call& call);
Result ToLong(const Call& call);
Result ToObjectId(const Call& call);
Result ToString(const Call& call);
Result ToUuid(const Call& call);
Result TypeOfValue(const Call& call);
Result IsNumberValue(const Call& call);
Result BinarySize(const Call& call);
Result BsonSize(const Call& call);
absl::StatusOr<NodePtr> ParseRand(NodeParser& parser, const Operator& op, ValueView operand);

// expression_date_parts.cc
Result Year(const Call& call);
Result Month(const Call& call);
Result DayOfMonth(const Call& call);
Result DayOfWeek(const Call& call);
Result DayOfYear(const Call& call);
Result Hour(const Call& call);
Result Minute(const Call& call);
Result Second(const Call& call);
Result Millisecond(const Call& call);
Result Week(const Call& call);
Result IsoWeekNumber(const Call& call);
Result IsoWeekYear(const Call& call);
Result IsoDayOfWeek(const Call& call);
Result DateToParts(const Call& call);
Result DateFromParts(const Call& call);
Result DateToString(const ExpressionNode& node, Evaluation* evaluation);
Result DateFromString(const ExpressionNode& node, Evaluation* evaluation);

// expression_date_math.cc
Result DateAdd(const Call& call);
Result DateSubtract(const Call& call);
Result DateDiff(const Call& call);
Result DateTrunc(const Call& call);

}  // namespace terrane::document::expression
