// Internal: the accumulators of $group, as written in a pipeline.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "document/expression/expression.h"
#include "document/sort_order.h"
#include "document/value.h"

namespace terrane::query {

struct Accumulator {
  enum class Operator {
    kSum,
    kCount,
    kAvg,
    kStdDevPop,
    kStdDevSamp,
    kMin,
    kMax,
    kFirst,
    kLast,
    kPush,
    kFirstN,
    kLastN,
    kAddToSet,
    kMergeObjects,
    kMinN,
    kMaxN,
    kTop,
    kTopN,
    kBottom,
    kBottomN,
    kMedian,
    kPercentile,
    kConcatArrays,
    kSetUnion,
    // Only in windows. The input is an array of two numbers.
    kCovariancePop,
    kCovarianceSamp,
  };

  std::string field;      // of the result
  std::string_view name;  // "$sum"
  Operator op = Operator::kSum;
  std::optional<document::Expression> input;  // not for $count
  std::optional<document::Expression> n;      // for $firstN and its like
  std::optional<document::SortOrder> order;   // for $top and its like
  std::vector<double> fractions;              // for $median and $percentile
  bool repeats_input = false;                 // `input` gives the same value as that of the accumulator before

  bool JoinsArrays() const { return op == Operator::kConcatArrays || op == Operator::kSetUnion; }
  // Whether it takes the least values, or those of the first documents, in some order.
  bool Ranks() const { return order || op == Operator::kMinN || op == Operator::kMaxN; }

  // `spec` is the operator with its operand: {$sum: "$total"}. kInvalidArgument names the accumulator and what it
  // needs, but not the field.
  static absl::StatusOr<Accumulator> Parse(std::string_view field, document::ValueView spec);
};

struct AccumulatorName {
  // What the operand looks like.
  enum class Form { kExpression, kNothing, kInputAndN, kOutput, kOutputAndN, kInputAndMethod };
  std::string_view name;
  Accumulator::Operator op;
  Form form;
};
// Every accumulator.
std::span<const AccumulatorName> AllAccumulators();

// The value of `n` if it is valid. kInvalidArgument otherwise.
absl::StatusOr<int64_t> CheckAccumulatorCount(std::string_view accumulator, std::optional<document::ValueView> n);
// The same where there are no groups on which `n` could depend; 1 if the accumulator has none.
absl::StatusOr<int64_t> ConstantCount(const Accumulator& accumulator);

}  // namespace terrane::query
